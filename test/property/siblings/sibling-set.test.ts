import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { decodeContext, encodeContext } from '../../../src/core/siblings/context.js';
import {
  decodeSet,
  decodeSiblingWrite,
  encodeSiblingWrite,
  recordOfSet,
} from '../../../src/core/siblings/set-codec.js';
import {
  applyWrite,
  dotOfRequest,
  EMPTY_SET,
  mergeSets,
  TIMELY_LOGICAL,
  visibleValues,
  withoutExpired,
  type SiblingSet,
} from '../../../src/core/siblings/sibling-set.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { decodeRecord } from '../../../src/core/version/record-codec.js';
import type { Version } from '../../../src/core/version/version.js';
import { itemHash } from '../../../src/store/hash-tree/item-hash.js';

const keyOf = (namespace: number, byte: number): Uint8Array =>
  encodeDataKey({ namespace, token: 7, key: Uint8Array.of(byte) });
const KEY = keyOf(2, 1);
const dotOf = (ms: number, writer: number): Version => ({
  ms,
  logical: 0,
  writerHi: writer >> 1,
  writerLo: writer & 1,
});
const PUT = { request: '00000000000000ff', context: [], value: Uint8Array.of(1), ttlMs: undefined };

/** A set beside its naive model, which lists every value ever added and removed. */
interface State {
  readonly set: SiblingSet;
  readonly added: readonly number[];
  readonly removed: readonly number[];
}

const NOTHING: State = { set: EMPTY_SET, added: [], removed: [] };
const union = (...lists: (readonly number[])[]): number[] => [...new Set(lists.flat())];
const steps = fc.record({
  kind: fc.constantFrom('put', 'put', 'put', 'delete', 'merge', 'merge', 'sweep'),
  replica: fc.nat(2),
  other: fc.nat(),
  ttlMs: fc.option(fc.integer({ min: 1, max: 20 }), { nil: undefined, freq: 2 }),
});

/** Every state of three replicas that write with stale contexts and receive stale sets. */
const histories = fc.array(steps, { minLength: 3, maxLength: 120, size: 'max' }).map((all) => {
  const states = [NOTHING];
  const replicas = [NOTHING, NOTHING, NOTHING];
  for (const [i, { kind, replica, other, ttlMs }] of all.entries()) {
    const [own, seen] = [replicas[replica]!, states.at(-1 - (other % states.length)) ?? NOTHING];
    const expired = own.added.filter((id) => id + (all[id]!.ttlMs ?? Infinity) <= i);
    const added = union(own.added, seen.added, kind === 'put' ? [i] : []);
    const value = kind === 'put' ? Uint8Array.of(i) : undefined;
    const write = { request: String(i).padStart(16, '0'), context: seen.set.clock, value, ttlMs };
    let next: State;
    if (kind === 'merge')
      next = {
        set: mergeSets(own.set, seen.set),
        added,
        removed: union(own.removed, seen.removed),
      };
    else if (kind === 'sweep')
      next = { ...own, set: withoutExpired(own.set, i + 1), removed: union(own.removed, expired) };
    else {
      const set = applyWrite(withoutExpired(own.set, i + 1), write, dotOf(i + 1, replica));
      next = { set, added, removed: union(own.removed, seen.added, expired) };
    }
    replicas[replica] = next;
    states.push(next);
  }
  return { states, replicas };
});
const FEW = { numRuns: 40 };

it('a set holds exactly the values that no write had seen', async () => {
  await fc.assert(
    fc.property(histories, ({ states }) => {
      for (const { set, added, removed } of states)
        expect(visibleValues(set, 0).map(({ value }) => value[0])).toEqual(
          added.filter((id) => !removed.includes(id)).sort((a, b) => a - b),
        );
    }),
    FEW,
  );
});

it('merging is commutative, associative and idempotent', async () => {
  await fc.assert(
    fc.property(histories, ({ replicas }) => {
      const [a, b, c] = [replicas[0]!.set, replicas[1]!.set, replicas[2]!.set];
      expect(mergeSets(a, b)).toEqual(mergeSets(b, a));
      expect(mergeSets(mergeSets(a, b), c)).toEqual(mergeSets(a, mergeSets(b, c)));
      expect(mergeSets(a, a)).toEqual(a);
    }),
  );
});

it('a set survives encoding, and a truncated one is rejected', async () => {
  await fc.assert(
    fc.property(histories, fc.nat(), ({ replicas }, cut) => {
      const { set } = replicas[0]!;
      fc.pre(set.clock.length > 0);
      const record = recordOfSet(KEY, set);
      expect(decodeRecord(KEY, record.encoded)).toEqual(record);
      expect(decodeSet(record)).toEqual(set);
      const value = record.value.subarray(0, cut % record.value.length);
      expect(decodeSet({ ...record, value })).toBeUndefined();
    }),
    FEW,
  );
});

it('a set has the documented layout', () => {
  const { encoded } = recordOfSet(KEY, applyWrite(EMPTY_SET, { ...PUT, ttlMs: 4 }, dotOf(5, 1)));
  const [dot, expiry] = ['000000000005 0000 0000000000000001', '000000000009'];
  const receipt = `${dot} ${PUT.request}`;
  const layout = `02 02 ${dot} ${expiry} 0001 ${dot} 0001 ${receipt} 0001 ${receipt} ${expiry} 00000001 01`;
  expect(encoded.subarray(0, -4).toHex()).toBe(layout.replaceAll(' ', ''));
});

it('sets with the same version and expiry have different hashes', () => {
  const newer = applyWrite(EMPTY_SET, { ...PUT, ttlMs: 4 }, dotOf(5, 1));
  const both = mergeSets(newer, applyWrite(EMPTY_SET, PUT, dotOf(4, 2)));
  expect(itemHash(KEY, recordOfSet(KEY, both))).not.toEqual(itemHash(KEY, recordOfSet(KEY, newer)));
});

it('a put that two owners applied is read once, and is gone when either copy is deleted', () => {
  const first = applyWrite(EMPTY_SET, PUT, dotOf(1, 0));
  const retry = applyWrite(EMPTY_SET, PUT, dotOf(2, 1));
  expect(visibleValues(mergeSets(first, retry), 0)).toHaveLength(1);
  const deleted = applyWrite(
    retry,
    { ...PUT, context: retry.clock, value: undefined },
    dotOf(3, 1),
  );
  expect(visibleValues(mergeSets(first, deleted), 0)).toEqual([]);
});

it.each([
  ['the newest, if that is timely', TIMELY_LOGICAL, 1],
  ['the oldest, if they were stored without that mark', 0, 0],
])('a put with two dots shows %s', (_, logical, shown) => {
  const dots = [1, 2].map((n) => ({ ms: n, logical, writerHi: 0, writerLo: n }));
  const set = dots.map((dot) => applyWrite(EMPTY_SET, PUT, dot)).reduce(mergeSets);
  expect(visibleValues(set, 0).map(({ dot }) => dot)).toEqual([dots[shown]]);
  expect(dotOfRequest(set, PUT.request)).toEqual(dots[shown]);
});

it.each([undefined, new Uint8Array(0), Uint8Array.of(9)])(
  'a write of %o survives encoding',
  (value) => {
    const write = { ...PUT, value, ttlMs: 3, context: [dotOf(1, 2)] };
    const bytes = encodeSiblingWrite(write);
    expect(decodeSiblingWrite(bytes)).toEqual(write);
    expect(decodeSiblingWrite(bytes.subarray(0, -1))).toBeUndefined();
  },
);

it('a context is valid only unchanged and for its own key', () => {
  const clock = [dotOf(1, 0), dotOf(2, 1)];
  const context = encodeContext(KEY, clock);
  expect(decodeContext(KEY, context)).toEqual(clock);
  for (const key of [keyOf(2, 2), keyOf(3, 1)])
    expect(decodeContext(key, context)).toBeInstanceOf(KvError);
  for (const [at, byte] of context.entries()) {
    expect(decodeContext(KEY, context.with(at, byte ^ 1))).toBeInstanceOf(KvError);
    expect(decodeContext(KEY, context.subarray(0, at))).toBeInstanceOf(KvError);
  }
});
