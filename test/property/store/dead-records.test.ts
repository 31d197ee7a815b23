import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import { DATA_KEY_HEADER, DATA_KEYS } from '../../../src/core/version/data-key.js';
import type { KeyRange } from '../../../src/env/storage.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { checkCopy } from '../../../src/store/background-store.js';
import { RunList } from '../../../src/store/tombstones/run-list.js';
import {
  dataKeyOf,
  mutation,
  StoreUnderTest,
  turn,
  type Shape,
} from '../../support/store/store-harness.js';

const COUNT = 60;
const nameOf = (at: number): string => `{t}${String(at).padStart(5, '0')}`;
const WHOLE = { gte: dataKeyOf(nameOf(0)), lt: dataKeyOf(nameOf(99_999)) };

async function withTombstones(count: number): Promise<StoreUnderTest> {
  const under = await StoreUnderTest.open();
  await Promise.all(
    Array.from({ length: count }, (_, at) =>
      under.apply({ key: nameOf(at), ms: 1, tombstone: true }),
    ),
  );
  return under;
}

async function walk({ store }: StoreUnderTest, range: KeyRange = WHOLE, atMs = 0) {
  const live: string[] = [];
  let visits = 0;
  const newest = await store.dead.walk(range, atMs, (dataKey, _, isDead) => {
    if (!isDead) live.push(utf8Decode(dataKey.subarray(DATA_KEY_HEADER)));
    return ++visits > 0;
  });
  return { live, visits, newestMs: newest?.ms ?? 0 };
}

const position = fc.nat(COUNT);
const steps = fc.array(
  fc.oneof(
    fc.record({
      at: position,
      content: fc.constantFrom(
        {},
        { tombstone: true },
        { expiresAtMs: 5_000 },
        { expiresAtMs: 9_500 },
      ),
      isBulk: fc.boolean(),
    }),
    fc.record({
      bounds: fc.oneof(
        fc.constant([0, COUNT + 1]),
        fc.array(position, { minLength: 2, maxLength: 2 }),
      ),
      reverse: fc.boolean(),
      atMs: fc.constantFrom(0, 4_999, 5_000, 10_000, 20_000),
    }),
  ),
  { minLength: 10, maxLength: 40 },
);

it('a walk visits every live record, and bounds the versions of the dead ones', async () => {
  await fc.assert(
    fc.property(steps, async (all) => {
      const under = await withTombstones(COUNT);
      const model = new Map<string, Shape>();
      for (let at = 0; at < COUNT; at++) model.set(nameOf(at), { ms: 1, tombstone: true });
      for (const [index, step] of all.entries()) {
        if ('at' in step) {
          const shape = { key: nameOf(step.at), ms: 2 + index, ...step.content };
          const copy = { dataKey: dataKeyOf(shape.key), record: mutation(shape).record };
          await (step.isBulk ? under.store.applyRun([checkCopy(copy)], {}) : under.apply(shape));
          model.set(shape.key, shape);
          continue;
        }
        const [from = '', to = ''] = Array.from<number, string>(step.bounds, nameOf).sort();
        const { reverse, atMs } = step;
        const seen = await walk(under, { gte: dataKeyOf(from), lt: dataKeyOf(to), reverse }, atMs);
        const names = [...model.keys()].filter((name) => from <= name && name < to).sort();
        const isDead = (name: string): boolean =>
          model.get(name)?.tombstone === true || (model.get(name)?.expiresAtMs ?? Infinity) <= atMs;
        const live = names.filter((name) => !isDead(name));
        expect(seen.live).toEqual(reverse ? live.toReversed() : live);
        const deadMs = names.filter(isDead).map((name) => model.get(name)?.ms ?? 0);
        expect(seen.newestMs).toBeGreaterThanOrEqual(Math.max(0, ...deadMs));
      }
    }),
    { numRuns: 60 },
  );
});

it.each([false, true])(
  'only the first walk reads all dead records (reverse: %s)',
  async (reverse) => {
    const count = STORE_LIMITS.deadRuns.iteratorRecords + 100;
    const under = await withTombstones(count);
    await under.apply({ key: nameOf(50), ms: 2 });
    await under.apply({ key: nameOf(60), ms: 2, expiresAtMs: 5_000 });
    const range = { reverse, ...DATA_KEYS };
    expect(await walk(under, range, 10_000)).toMatchObject({ live: [nameOf(50)], visits: count });
    expect((await walk(under, range, 10_000)).visits).toBeLessThan(20);
  },
);

it('a run leaves out a value that was being synced when its walk began', async () => {
  const under = await withTombstones(COUNT);
  under.gate.shut('sync');
  const writing = under.apply({ key: nameOf(30), ms: 2 });
  await turn();
  expect((await walk(under)).live).toEqual([]);
  await under.gate.open();
  await writing;
  expect((await walk(under)).live).toEqual([nameOf(30)]);
});

it('a run leaves out a value that was written during its walk', async () => {
  const under = await withTombstones(COUNT);
  let writing: Promise<unknown> | undefined;
  await under.store.dead.walk(WHOLE, 0, () =>
    Boolean((writing ??= under.apply({ key: nameOf(30), ms: 2 }))),
  );
  await writing;
  expect((await walk(under)).live).toEqual([nameOf(30)]);
});

it('a full list keeps its heaviest runs', () => {
  const list = new RunList(8);
  const newest = { ms: 1, logical: 0, writerHi: 0, writerLo: 0 };
  const [start, end] = [dataKeyOf(nameOf(0)), dataKeyOf(nameOf(500))];
  list.add({ gte: end, lt: WHOLE.lt, endMs: 0, newest, weight: 50_000 });
  list.add({ gte: start, lt: end, endMs: 0, newest, weight: 500 });
  for (let at = 1; at < 40; at++) {
    list.note(dataKeyOf(nameOf((at * 37) % 500)), { tombstone: false, version: newest });
    expect(list.size).toBeLessThanOrEqual(8);
  }
  expect(list.runAt(dataKeyOf(nameOf(501)))).toMatchObject({ gte: end });
});

it('the store lists recently deleted keys, and knows when it has forgotten some', async () => {
  const under = await StoreUnderTest.open();
  const { recent } = under.store.dead;
  expect(recent.since(1, under.store.sequence())).toBeUndefined();
  under.gate.shut('sync');
  const deleting = under.apply({ key: 'a', ms: 1, tombstone: true });
  await turn();
  const sequence = recent.watch(1);
  await under.gate.open();
  await deleting;
  await under.apply({ key: 'b', ms: 1 });
  await under.apply({ key: 'c', ms: 1, expiresAtMs: 5 });
  expect(recent.since(1, sequence)).toEqual(['a', 'c'].map((name) => dataKeyOf(name)));
  expect(recent.since(1, recent.watch(1))).toEqual([]);
  const after = checkCopy({
    dataKey: dataKeyOf(),
    record: mutation({ ms: 1, tombstone: true }).record,
  }).record;
  const many = Array.from({ length: 2 * STORE_LIMITS.recentDeaths }, () => ({
    dataKey: dataKeyOf(),
    before: undefined,
    after,
  }));
  recent.note(many, under.store.sequence() + 1);
  expect(recent.since(1, sequence)).toBeUndefined();
});
