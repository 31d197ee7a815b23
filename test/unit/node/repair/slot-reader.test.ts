import { describe, expect, it } from 'vitest';
import { encodeDataKey } from '../../../../src/core/version/data-key.js';
import { encodeRecord } from '../../../../src/core/version/record-codec.js';
import type { KeyRange, StorageEntry } from '../../../../src/env/storage.js';
import { REPAIR_LIMITS } from '../../../../src/node/repair/repair-limits.js';
import { SlotReader } from '../../../../src/node/repair/slot-reader.js';
import { idOf } from '../../core/metadata/states.js';
import { TreeUnderTest } from '../store/hash-tree/tree-harness.js';

const SEED = { hi: 1, lo: 2 };
const KEY = encodeDataKey({ namespace: 1, token: 4096, key: Uint8Array.of(0x61) });
const ENTRY: StorageEntry = {
  key: KEY,
  value: encodeRecord(KEY, {
    version: { ms: 5, logical: 0, writerHi: 0, writerLo: 1 },
    tombstone: false,
    value: Uint8Array.of(1),
  }),
};

interface Scene {
  readonly reader: SlotReader;
  /** Number of entries read. */
  readonly read: () => number;
}

/**
 * Creates a replica whose slots hold the given record counts. Each record takes `eachMs` to read.
 */
async function sceneOf(copies: readonly number[], eachMs = 0): Promise<Scene> {
  const { store } = await TreeUnderTest.open();
  let [nowMs, read] = [0, 0];
  const left = [...copies];
  const scan = async function* ({ limit = Infinity }: KeyRange): AsyncIterable<StorageEntry> {
    const count = Math.min(limit, left.shift() ?? 0);
    for (let i = 0; i < count; i++) {
      nowMs += eachMs;
      read += 1;
      yield ENTRY;
    }
  };
  const reader = new SlotReader({
    clock: { monotonicMs: () => nowMs },
    store: { watermarks: store.watermarks, scan, checkSlot: store.checkSlot.bind(store) },
    ownId: idOf(1),
    heal: () => undefined,
  });
  return { reader, read: () => read };
}

describe('slot sums', () => {
  it('cover as many slots as fit in the record limit', async () => {
    const { reader, read } = await sceneOf([10, REPAIR_LIMITS.sumKeys - 20, 10, 10]);
    const sums = await reader.sums(1, { slots: [1, 2, 3, 4], seed: SEED });
    expect(sums.map((of) => of !== undefined)).toEqual([true, true]);
    // The next slot is not started: at the size of the others, it would not fit.
    expect(read()).toBe(REPAIR_LIMITS.sumKeys - 10);
  });

  it('stop before an unexpectedly large slot', async () => {
    const { reader, read } = await sceneOf([10, REPAIR_LIMITS.sumKeys, 10]);
    const sums = await reader.sums(1, { slots: [1, 2, 3], seed: SEED });
    expect(sums.map((of) => of !== undefined)).toEqual([true]);
    expect(read()).toBe(REPAIR_LIMITS.sumKeys);
  });

  it('cover as many slots as fit in the time limit', async () => {
    const { reader } = await sceneOf([10, 10, 10], REPAIR_LIMITS.sumMs / 15);
    const sums = await reader.sums(1, { slots: [1, 2, 3], seed: SEED });
    expect(sums.map((of) => of !== undefined)).toEqual([true]);
  });

  it('are omitted for a slot that exceeds either limit on its own', async () => {
    const large = await sceneOf([REPAIR_LIMITS.sumKeys + 1, 1]);
    expect(await large.reader.sums(1, { slots: [1, 2], seed: SEED })).toEqual([undefined]);
    expect(large.read()).toBe(REPAIR_LIMITS.sumKeys);
    const slow = await sceneOf([10, 1], REPAIR_LIMITS.sumMs / 5);
    expect(await slow.reader.sums(1, { slots: [1, 2], seed: SEED })).toEqual([undefined]);
    expect(slow.read()).toBe(5);
  });
});

describe('a slot scan', () => {
  it('stops before the request deadline, and reports its position', async () => {
    const { reader, read } = await sceneOf([10, 10], REPAIR_LIMITS.sumMs / 5);
    const runs = [
      { from: 1, to: 2 },
      { from: 2, to: 3 },
    ];
    const { copies, until } = await reader.scan(1, { runs, after: undefined, pageBytes: 1000 });
    expect([copies.length, read()]).toEqual([5, 5]);
    expect(until).toEqual(KEY);
  });
});
