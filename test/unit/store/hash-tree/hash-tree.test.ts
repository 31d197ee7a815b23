import { beforeEach, describe, expect, it } from 'vitest';
import {
  emptyLeaves,
  hashAt,
  NO_RECORDS,
  xorOf,
} from '../../../../src/core/hash-tree/leaf-hashes.js';
import { leafRunsOf, splitRuns } from '../../../../src/core/hash-tree/leaf-runs.js';
import { LEAF_COUNT, leafOf, PAGE_LEAVES } from '../../../../src/core/hash-tree/leaf.js';
import { SHARD_FOLDER } from '../../../../src/store/format.js';
import { itemHash } from '../../../../src/store/hash-tree/item-hash.js';
import * as keys from '../../../../src/store/hash-tree/tree-keys.js';
import {
  copyOf,
  coordinates,
  dataKeyOf,
  mutation,
  StoreUnderTest,
  turn,
} from '../../../support/store/store-harness.js';
import { ALL, TreeUnderTest } from '../../../support/store/tree-harness.js';

const WRITTEN = { kind: 'written' };
const TOKEN = coordinates('k').token;

let under: TreeUnderTest;

beforeEach(async () => {
  under = await TreeUnderTest.open();
});

/** Writes `count` keys, one per batch. */
async function fill(count: number, ms = 1): Promise<void> {
  for (let i = 0; i < count; i++) await under.apply({ key: `k${i}`, ms });
}

function tokensOf(count: number): readonly number[] {
  return Array.from({ length: count }, (_, i) => coordinates(`k${i}`).token);
}

describe('a leaf', () => {
  it('matches its records as soon as each change is acknowledged', async () => {
    expect(await under.leafOf(TOKEN)).toEqual(NO_RECORDS);
    await under.apply({ ms: 1 });
    expect(await under.leafOf(TOKEN)).toEqual(itemHash(dataKeyOf(), copyOf({ ms: 1 })));
    await under.apply({ ms: 2 });
    expect(await under.leafOf(TOKEN)).toEqual(itemHash(dataKeyOf(), copyOf({ ms: 2 })));
    expect(await under.swap('any', undefined)).toEqual(WRITTEN);
    expect(await under.leafOf(TOKEN)).toEqual(NO_RECORDS);
  });

  it('is not changed by a sweep, and the batch has no delta', async () => {
    await under.apply({ ms: 1, expiresAtMs: 5 });
    const before = await under.leafOf(TOKEN);
    const deltas = under.disk.keys(SHARD_FOLDER, keys.DELTAS).length;
    const swept = { ms: 1, expiresAtMs: 5, tombstone: true, value: '' };
    expect(await under.swap({ ms: 1, expiresAtMs: 5 }, swept)).toEqual(WRITTEN);
    expect(await under.leafOf(TOKEN)).toEqual(before);
    expect(under.disk.keys(SHARD_FOLDER, keys.DELTAS).length).toBe(deltas);
  });

  it('is separate for each namespace', async () => {
    await under.apply({ ms: 1 });
    expect(await under.leafOf(TOKEN, 2)).toEqual(NO_RECORDS);
  });
});

describe('a batch', () => {
  it('carries one delta, however many leaves it changes and however often', async () => {
    under.gate.shut('sync');
    const writes = [under.apply({ key: 'a', ms: 1 })];
    await turn();
    for (const ms of [1, 2, 3]) for (const key of ['b', 'c']) writes.push(under.apply({ key, ms }));
    await turn();
    await under.gate.open();
    await Promise.all(writes);
    expect(under.disk.keys(SHARD_FOLDER, keys.DELTAS).length).toBe(2);
    expect(
      await under.held(
        1,
        ['a', 'b', 'c'].map((key) => coordinates(key).token),
      ),
    ).toEqual(under.naive());
  });
});

describe('a range', () => {
  it('that wraps around the ring hashes to its records, whole or in pieces', async () => {
    await fill(40);
    const tokens = tokensOf(40);
    const slot = (token: number): number => leafOf(token) * 4096;
    const sorted = tokens.map(slot).toSorted((a, b) => a - b);
    const [start, end] = [sorted[30]!, sorted[10]!];
    const runs = leafRunsOf(start, end);
    let expected = NO_RECORDS;
    for (const [i, token] of tokens.entries())
      if (slot(token) >= start || slot(token) < end)
        expected = xorOf(expected, itemHash(dataKeyOf(`k${i}`), copyOf({ key: `k${i}`, ms: 1 })));
    expect(await under.hashTree.root(1, runs)).toEqual(expected);
    const pieces = (await under.hashTree.roots(1, splitRuns(runs, 7))) ?? [];
    expect(pieces.length).toBe(7);
    expect(pieces.reduce(xorOf)).toEqual(expected);
    const leaves = (await under.hashTree.leaves(1, runs)) ?? emptyLeaves(1);
    expect(hashAt(leaves, 0)).toEqual(await under.leafOf(start));
    expect(hashAt(leaves, leaves.length / 2 - 1)).toEqual(await under.leafOf(end - 4096));
  });

  it('costs the same reads in a thousand pieces as in one', async () => {
    const readsOf = async (pieces: number): Promise<number> => {
      await under.store.close();
      await under.reopen();
      await under.complete();
      under.gate.steps.length = 0;
      expect(await under.hashTree.roots(1, splitRuns(ALL, pieces))).toHaveLength(pieces);
      return under.gate.steps.filter((step) => step === 'read').length;
    };
    expect(await readsOf(1024)).toBe(await readsOf(1));
  });
});

describe('after a crash', () => {
  it('each page replays only the deltas that it lacks', async () => {
    await fill(30);
    under.unlikely.choose('grid.early-page', 20);
    await fill(30, 2);
    const stored = under.disk.keys(SHARD_FOLDER, keys.PAGES).length;
    expect(stored).toBeGreaterThan(5);
    const deltas = under.disk.keys(SHARD_FOLDER, keys.DELTAS).length;
    expect(deltas).toBeLessThan(60);
    await under.crash('kept');
    expect(under.hashTree.isComplete()).toBe(true);
    expect(await under.held(1, tokensOf(30))).toEqual(under.naive());
    expect(await under.hashTree.verify()).toMatchObject({ differingCount: 0, unknown: 0 });
  });
});

describe('the cache', () => {
  it('stays within its limit for any number of pages, and the tree stays correct', async () => {
    under = await TreeUnderTest.open(20 * PAGE_LEAVES * 8);
    for (let round = 1; round <= 2; round++) await fill(120, round);
    expect(under.metrics.value('kv_store_grid_cache_bytes')).toBeLessThanOrEqual(
      22 * PAGE_LEAVES * 8,
    );
    expect(under.disk.keys(SHARD_FOLDER, keys.DELTAS).length).toBeLessThan(60);
    expect(await under.held(1, tokensOf(120))).toEqual(under.naive());
    await under.crash();
    expect(await under.held(1, tokensOf(120))).toEqual(under.naive());
    expect((await under.hashTree.root(1, ALL)) ?? NO_RECORDS).not.toEqual(NO_RECORDS);
  });
});

describe('the hash tree', () => {
  it('is built for an older store during writes, and returns no root until then', async () => {
    const before = await StoreUnderTest.open();
    for (let i = 0; i < 20; i++) await before.apply({ key: `k${i}`, ms: 1 });
    under = await TreeUnderTest.openOn(before);
    expect(under.hashTree.isComplete()).toBe(false);
    expect(await under.hashTree.root(1, ALL)).toBeUndefined();
    for (let i = 0; i < 30; i++) {
      await under.scheduler.advance(1);
      await under.apply({ key: `k${i}`, ms: 2 });
    }
    await under.complete();
    expect(await under.held(1, tokensOf(30))).toEqual(under.naive());
    await under.crash();
    expect(under.hashTree.isComplete()).toBe(true);
    expect(await under.held(1, tokensOf(30))).toEqual(under.naive());
  });

  it('recomputes a page in which a corrupt record was replaced, even after a crash', async () => {
    await fill(10);
    under.disk.damage(SHARD_FOLDER, dataKeyOf('k3'), (value) => value.fill(1, 3, 5));
    const repair = under.apply({ key: 'k3', ms: 4, repair: true });
    expect(await repair).toEqual(WRITTEN);
    expect(await under.leafOf(coordinates('k3').token)).toBeUndefined();
    expect(await under.leafOf(coordinates('k4').token)).toBeDefined();
    await under.crash();
    expect(under.hashTree.isComplete()).toBe(false);
    await under.complete();
    expect(await under.held(1, tokensOf(10))).toEqual(under.naive());
    expect(under.disk.keys(SHARD_FOLDER, keys.UNKNOWN_PAGES)).toEqual([]);
  });

  it('recomputes a damaged page when it is read', async () => {
    under.unlikely.choose('grid.early-page');
    await fill(10);
    await fill(10, 2);
    await under.crash();
    const page = keys.pageIdOfData(dataKeyOf('k5'));
    under.disk.damage(SHARD_FOLDER, keys.pageKey(page), (value) => value.fill(7, 100, 120));
    await under.crash();
    await under.leafOf(coordinates('k5').token);
    await under.complete();
    expect(await under.held(1, tokensOf(10))).toEqual(under.naive());
  });

  it.each([
    ['its state', (): Uint8Array => keys.STATE_KEY],
    ['a delta', (): Uint8Array => under.disk.keys(SHARD_FOLDER, keys.DELTAS)[3]!],
  ])('is rebuilt once when %s is damaged', async (_, which) => {
    under.unlikely.choose('grid.early-page');
    await fill(10);
    under.unlikely.stop();
    await fill(10, 2);
    // The page stays on disk, but no record will lead the rebuild to it.
    expect(await under.swap('any', undefined, 'k4')).toEqual(WRITTEN);
    await under.checkpoint();
    under.disk.damage(SHARD_FOLDER, which(), (value) => value.fill(9, 0, 3));
    await under.crash();
    expect(under.hashTree.isComplete()).toBe(false);
    const warned = (): number =>
      under.log.lines.filter(({ message }) => message.includes('rebuilding it')).length;
    expect(warned()).toBe(1);
    await under.complete();
    expect(await under.held(1, tokensOf(10))).toEqual(under.naive());
    await under.crash();
    expect(warned()).toBe(1);
    expect(await under.held(1, tokensOf(10))).toEqual(under.naive());
  });
});

describe('a verification', () => {
  it('reports leaves that differ from their records, during writes', async () => {
    await fill(10);
    under.disk.damage(SHARD_FOLDER, dataKeyOf('k3'), () => mutation({ key: 'k3', ms: 7 }).record);
    under.disk.damage(SHARD_FOLDER, dataKeyOf('k6'), (value) => value.fill(1, 3, 5));
    under.gate.shut('read');
    const verdict = under.hashTree.verify();
    const writes = Array.from({ length: 10 }, (_, i) => under.apply({ key: `k${i}`, ms: 9 }));
    await under.gate.open();
    await Promise.all(writes);
    const leaf = leafOf(coordinates('k3').token);
    expect(await verdict).toMatchObject({
      differing: [{ namespace: 1, leaf }],
      differingCount: 1,
      unreadable: 1,
      unknown: 0,
    });
  });

  it('reports the leaf of a record that became readable after its page was computed', async () => {
    await fill(10);
    const { token } = coordinates('k3');
    const leaves = [{ namespace: 1, leaf: leafOf(token) }];
    const pages = [keys.pageIdOf(1, leafOf(token))];
    const flip = (): void => {
      under.disk.damage(SHARD_FOLDER, dataKeyOf('k3'), (value) => {
        value[12]! ^= 0x80;
        return value;
      });
    };
    flip();
    under.hashTree.recompute(pages);
    await under.complete();
    // The hash differs from that of an empty leaf, so repair detects the record.
    expect(await under.leafOf(token)).not.toEqual(NO_RECORDS);
    expect(await under.hashTree.verify()).toMatchObject({
      differing: [],
      unreadable: 1,
      unknown: 0,
    });
    flip();
    expect(await under.hashTree.verify()).toMatchObject({ differing: leaves, unreadable: 0 });
    under.hashTree.recompute(pages);
    await under.complete();
    expect(await under.held(1, tokensOf(10))).toEqual(under.naive());
    expect(await under.hashTree.verify()).toMatchObject({
      differing: [],
      unreadable: 0,
      unknown: 0,
    });
  });

  it('checks only the requested leaves', async () => {
    await fill(10);
    under.disk.damage(SHARD_FOLDER, dataKeyOf('k3'), () => mutation({ key: 'k3', ms: 7 }).record);
    const leaf = leafOf(coordinates('k3').token);
    const inside = [{ from: leaf, to: leaf + 1 }];
    const outside = [
      { from: 0, to: leaf },
      { from: leaf + 1, to: LEAF_COUNT },
    ];
    const of = (runs: typeof inside): Promise<object> =>
      under.hashTree.verify({ namespace: 1, runs });
    expect(await of(inside)).toMatchObject({ pages: 1, differingCount: 1 });
    expect(await of(outside)).toMatchObject({ differingCount: 0 });
    expect(await under.hashTree.verify({ namespace: 2, runs: ALL })).toMatchObject({ pages: 0 });
  });

  it('is aborted when the tree stops', async () => {
    await fill(3);
    under.gate.shut('read');
    const verdict = expect(under.hashTree.verify()).rejects.toMatchObject({ code: 'KV_NOT_READY' });
    const stopped = under.hashTree.stop();
    await under.gate.open();
    await stopped;
    await verdict;
  });
});
