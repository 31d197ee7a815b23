import { describe, expect, it } from 'vitest';
import { compareCopies } from '../../../../src/core/repair/compare-copies.js';
import { NO_CUT_OFFS } from '../../../../src/core/repair/cut-offs.js';
import { recordOfSet, setOf } from '../../../../src/core/siblings/set-codec.js';
import {
  applyWrite,
  EMPTY_SET,
  type SiblingSet,
  type SiblingWrite,
} from '../../../../src/core/siblings/sibling-set.js';
import { digestOf, makeSetRecord } from '../../../../src/core/version/record-codec.js';
import type { StoredRecord } from '../../../../src/core/version/record.js';
import type { Version } from '../../../../src/core/version/version.js';
import type { HeldRecord } from '../../../../src/store/mutation.js';
import {
  DotAssignment,
  SetMerge,
  SIBLING_LIMITS,
} from '../../../../src/store/siblings/set-changes.js';
import { coordinates, dataKeyOf, StoreUnderTest } from '../../../support/store/store-harness.js';

const dataKey = dataKeyOf();
const STATE: HeldRecord = { dataKey, held: undefined, wasCorrupt: false, watermarkMs: 0 };
const dotOf = (ms: number): Version => ({ ms, logical: 0, writerHi: 0, writerLo: ms });

function writeOf(id: number, sizeBytes = 1): SiblingWrite {
  const request = String(id).padStart(16, '0');
  return { request, context: [], value: new Uint8Array(sizeBytes), ttlMs: undefined };
}

/** A set of concurrent values with these timestamps. */
function setAt(...times: number[]): StoredRecord {
  const add = (set: SiblingSet, ms: number): SiblingSet => applyWrite(set, writeOf(ms), dotOf(ms));
  return recordOfSet(dataKey, times.reduce(add, EMPTY_SET));
}

describe('merging a set', () => {
  const merge = (record: StoredRecord, state: Partial<HeldRecord>, repair = false): unknown =>
    new SetMerge({ record, repair, nowMs: 100 }).decide({ ...STATE, ...state });

  it('keeps a value with a lower version, and writes nothing for a known one', () => {
    expect(merge(setAt(1), { held: setAt(9) })).toEqual(setAt(1, 9));
    expect(merge(setAt(1), { held: setAt(1, 9) })).toEqual({ kind: 'written' });
  });

  it('does not restore a purged value that travels with a recent one', () => {
    expect(merge(setAt(1, 9), { watermarkMs: 5 })).toMatchObject({ kind: 'superseded' });
    expect(merge(setAt(1, 9), { watermarkMs: 5 }, true)).toMatchObject({ kind: 'failed' });
    expect(merge(setAt(1, 9), { watermarkMs: 5, held: setAt(1) })).toEqual(setAt(1, 9));
  });

  it('replaces a corrupt record only with the result of a quorum read', () => {
    expect(merge(setAt(1), { held: 'corrupt' })).toEqual({ kind: 'corrupt' });
    expect(merge(setAt(1), { held: 'corrupt' }, true)).toEqual(setAt(1));
  });

  it('drops the other copy of a retried put once one copy is deleted', () => {
    const retry = applyWrite(EMPTY_SET, writeOf(1), dotOf(2));
    const deleted = applyWrite(
      retry,
      { ...writeOf(3), context: retry.clock, value: undefined },
      dotOf(3),
    );
    expect(merge(recordOfSet(dataKey, deleted), { held: setAt(1) })).toHaveProperty(
      'tombstone',
      true,
    );
  });

  it('counts the stored sets towards the size of a batch', async () => {
    const { store } = await StoreUnderTest.open();
    const applyAll = (ms: number, sizeBytes: number): Promise<unknown> =>
      Promise.all(
        ['a', 'b', 'c'].map((key) => {
          const set = applyWrite(EMPTY_SET, writeOf(ms, sizeBytes), dotOf(ms));
          const record = recordOfSet(dataKeyOf(key), set).encoded;
          return new Promise((done) => {
            store.apply({ record, repair: false, priority: 'live', ...coordinates(key) }, done);
          });
        }),
      );
    await applyAll(1, 2 ** 20);
    const before = store.sequence();
    await applyAll(2, 1);
    expect(store.sequence() - before).toBe(3);
  });

  it('rejects a malformed set with a valid checksum', () => {
    const record = makeSetRecord(dataKey, { ...setAt(1), value: Uint8Array.of(9, 9) }, false);
    expect(merge(record, {})).toMatchObject({ error: { code: 'KV_CORRUPT' } });
  });
});

describe('assigning a dot', () => {
  const expiry = { earliestMs: () => 9, latestMs: () => 9 };
  const assign = (sizeBytes: number, state: Partial<HeldRecord>): unknown =>
    new DotAssignment({
      write: writeOf(9, sizeBytes),
      owners: 16,
      expiry,
      nextDot: () => dotOf(9),
    }).decide({ ...STATE, ...state });

  const assignWith = (write: Partial<SiblingWrite>, held?: StoredRecord): unknown =>
    new DotAssignment({
      write: { ...writeOf(99), ...write },
      owners: 3,
      expiry,
      nextDot: () => ({ ...dotOf(1), ms: 9 }),
    }).decide({ ...STATE, held });

  it('is refused while the context names an unknown write in the future', () => {
    expect(assignWith({ context: [dotOf(20)] })).toHaveProperty('error.code', 'KV_CLOCK_SKEW');
    expect(assignWith({ context: [dotOf(20)] }, setAt(20))).toHaveProperty('encodedBytes');
  });

  it('caps the expiry at the largest time that a record can hold', () => {
    expect(assignWith({ ttlMs: 2 ** 48 - 2 })).toHaveProperty('expiresAtMs', 2 ** 48 - 1);
  });

  it('lets no context add a writer to a full clock', () => {
    const clock = Array.from({ length: SIBLING_LIMITS.writers }, (_, writerLo) => ({
      ...dotOf(1),
      writerLo,
    }));
    const held = recordOfSet(dataKey, { ...setOf(setAt(1)), clock });
    expect(assignWith({ context: [{ ...dotOf(1), writerHi: 7 }] }, held)).toHaveProperty(
      'error.code',
      'KV_CONTEXT_INVALID',
    );
    expect(assignWith({ context: [dotOf(2)] }, held)).toHaveProperty('encodedBytes');
  });

  it('is refused in the batch that heals the record', () => {
    expect(assign(1, { held: setAt(1), wasCorrupt: true })).toEqual({ kind: 'corrupt' });
  });

  it("is refused above the owner's share of a message", () => {
    expect(assign(2 ** 20 - 200, {})).toHaveProperty('encodedBytes');
    expect(assign(2 ** 20, {})).toHaveProperty('error.code', 'KV_VALUE_TOO_LARGE');
    expect(assign(2 ** 20 - 200, { held: setAt(1, 2) })).toHaveProperty(
      'error.code',
      'KV_TOO_MANY_SIBLINGS',
    );
  });
});

describe('repairing sets', () => {
  const tasksOf = (...replicas: [StoredRecord | undefined, floorMs: number][]): string[] => {
    const lists = replicas.map(([record, watermarkMs]) => ({
      copies: record === undefined ? [] : [{ dataKey, digest: digestOf(record) }],
      unreadable: new Set<string>(),
      watermarkMs,
    }));
    return compareCopies(lists, NO_CUT_OFFS, true).map((task) =>
      task.kind === 'send' ? `${task.holder} to ${task.to.join()}` : task.kind,
    );
  };

  it('sends each distinct set once', () => {
    expect(tasksOf([setAt(1), 0], [setAt(9), 0], [setAt(1), 0])).toEqual(['0 to 1', '1 to 0,2']);
  });

  it('drops a purged key only if no complete replica holds any set', () => {
    expect(tasksOf([setAt(2), 0], [undefined, 5])).toEqual(['drop']);
    expect(tasksOf([setAt(2), 0], [undefined, 5], [setAt(1), 5])).toEqual(['0 to 1,2', '2 to 0,1']);
  });
});
