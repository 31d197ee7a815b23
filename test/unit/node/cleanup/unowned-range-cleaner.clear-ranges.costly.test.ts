import { beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { RING_SIZE, SLOT_COUNT, SLOT_SIZE } from '../../../../src/core/ring/token.js';
import { STORE_LIMITS } from '../../../../src/core/store-limits.js';
import { SHARD_FOLDER } from '../../../../src/store/format.js';
import { stampValue, tombstoneKey } from '../../../../src/store/indexes/index-keys.js';
import { seal } from '../../../../src/store/system-keys.js';
import { ClearUnderTest } from '../../../support/rebalance/clear-harness.js';
import { keyAt } from '../../../support/store/placed-harness.js';
import { indexEntries, wantedEntries } from '../../../support/store/index-contents.js';
import { turn } from '../../../support/store/store-harness.js';
import { ALL } from '../../../support/store/tree-harness.js';

/** Slots 100 to 199. */
const RUN = { from: 100, to: 200 };
const inRun = (i: number): number => (RUN.from + (i % 100)) * SLOT_SIZE + (i % SLOT_SIZE);

let under: ClearUnderTest;

beforeEach(async () => {
  under = await ClearUnderTest.open();
});

/** More than two pages. */
const RECORDS = 2_100;

/** Fills the run with records of all kinds. */
async function fill(count = RECORDS): Promise<void> {
  const shapes = Array.from({ length: count }, (_, i) => {
    const at = { token: inRun(i), name: `k${i}`, ms: 10 + (i % 7) };
    if (i % 3 === 0) return { ...at, tombstone: true };
    return i % 3 === 1 ? { ...at, expiresAtMs: 1 + i } : at;
  });
  const outcomes = await Promise.all(shapes.map((shape) => under.put(shape)));
  expect(outcomes.every(({ kind }) => kind === 'written')).toBe(true);
}

async function rootsAreThoseOfAnEmptyStore(): Promise<void> {
  const empty = await ClearUnderTest.open();
  await empty.complete();
  await under.complete();
  for (const runs of [[RUN], ALL])
    expect(await under.hashTree.root(1, runs)).toEqual(await empty.hashTree.root(1, runs));
  const verdict = await under.hashTree.verify();
  expect(verdict).toMatchObject({ differing: [], unknown: 0 });
}

describe('clearing ranges', () => {
  it('removes records of every kind, with their index entries and hashes', async () => {
    await fill();
    await under.complete();
    expect(await under.cleared([RUN])).toBe(RECORDS);
    expect(under.removed).toBe(RECORDS);
    expect(under.slots()).toEqual([]);
    expect(indexEntries(under)).toEqual([]);
    await rootsAreThoseOfAnEmptyStore();
    expect(await under.cleared([RUN])).toBe(0);
  });

  it('stays within the ranges and the namespace, including at both ends of the ring', async () => {
    const outside = [0, 99, 200, SLOT_COUNT - 1].map((slot) => ({ token: slot * SLOT_SIZE }));
    const lastOfSlots = [{ token: 100 * SLOT_SIZE - 1 }, { token: RING_SIZE - 1 }];
    const inside = [{ token: 100 * SLOT_SIZE }, { token: 200 * SLOT_SIZE - 1 }];
    const other = { namespace: 2, token: 150 * SLOT_SIZE, tombstone: true };
    for (const shape of [...outside, ...lastOfSlots, ...inside, other]) await under.put(shape);
    expect(await under.cleared([RUN])).toBe(2);
    expect(under.slots()).toEqual([0, 99, 200, SLOT_COUNT - 1]);
    expect(under.slots(2)).toEqual([150]);
    expect(indexEntries(under)).toEqual(wantedEntries(under));
    const ends = [
      { from: 0, to: 1 },
      { from: SLOT_COUNT - 1, to: SLOT_COUNT },
    ];
    expect(await under.cleared(ends)).toBe(3);
    expect(under.slots()).toEqual([99, 200]);
    await under.complete();
    expect((await under.hashTree.verify()).differing).toEqual([]);
  });

  it('removes unreadable and newer-format records, and counts the corrupt ones as healed', async () => {
    await under.ruleOutRebuild();
    await fill(6);
    const [corrupt, unknown] = [keyAt({ token: inRun(2), name: 'k2' }), { token: inRun(3) }];
    under.corrupt({ token: inRun(2), name: 'k2' });
    const newer = seal(keyAt(unknown), new Uint8Array(40).fill(2));
    under.disk.damage(SHARD_FOLDER, keyAt(unknown), () => newer);
    under.disk.failReads(SHARD_FOLDER, keyAt({ token: inRun(4), name: 'k4' }));
    expect(under.disk.valueOf(SHARD_FOLDER, corrupt)).toBeDefined();
    expect(await under.cleared([RUN])).toBe(7);
    expect(under.slots()).toEqual([]);
    // The scan had the record whose lookup would fail.
    expect(under.store.corruptRecords.report()).toEqual({ rotten: 1, unhealed: 0 });
    under.disk.healReads(SHARD_FOLDER);
    await rootsAreThoseOfAnEmptyStore();
  });

  it('removes orphaned tombstone index entries only within the ranges', async () => {
    const at = keyAt({ token: inRun(7) });
    const outside = keyAt({ token: RUN.to * SLOT_SIZE });
    for (const key of [at, outside])
      under.disk.damage(SHARD_FOLDER, tombstoneKey(key), () => stampValue({ ms: 3, logical: 0 }));
    expect(await under.cleared([RUN])).toBe(0);
    expect(indexEntries(under)).toHaveLength(1);
    expect(under.disk.valueOf(SHARD_FOLDER, tombstoneKey(outside))).toBeDefined();
  });

  it('keeps the index entry of a tombstone written after the record scan', async () => {
    const late = { token: inRun(7), tombstone: true };
    const key = tombstoneKey(keyAt(late));
    under.disk.damage(SHARD_FOLDER, key, () => stampValue({ ms: 3, logical: 0 }));
    under.gate.shut('read');
    const clearing = under.clear([RUN]);
    await under.scheduler.until(() => under.gate.waiting > 0, 60_000);
    const written = under.put(late);
    await turn();
    await under.gate.release(1);
    expect((await written).kind).toBe('written');
    await under.gate.open();
    expect(await under.scheduler.settle(clearing, 600_000)).toBe(0);
    expect(under.slots()).toEqual([RUN.from + 7]);
    expect(indexEntries(under)).toEqual(wantedEntries(under));
  });

  it('removes a write that was still in flight behind the scan', async () => {
    await fill();
    under.gate.shut('sync');
    const clearing = under.clear([RUN]);
    await turn();
    const late = under.put({ token: RUN.from * SLOT_SIZE, name: 'late', ms: 99 });
    await under.gate.open();
    expect((await late).kind).toBe('written');
    await under.scheduler.settle(clearing, 600_000);
    expect(under.slots()).toEqual([]);
  });

  it('durably resets their watermarks and repair times', async () => {
    const around = { from: 50, to: 250 };
    await under.store.watermarks.raise(1, [around], { deletedMs: 40 });
    await under.store.watermarks.raise(2, [around], { deletedMs: 40 });
    await under.times.note(1, [around], 70);
    await under.cleared([RUN]);
    for (const reopen of [false, true]) {
      if (reopen) await under.crash();
      const watermarks = under.store.watermarks.within(1, around).map(({ value }) => value);
      expect(watermarks).toEqual([40, 0, 40]);
      expect(under.store.watermarks.within(2, around)).toEqual([{ ...around, value: 40 }]);
      expect(under.times.oldest(1, [{ from: 50, to: 100 }])).toBe(70);
      expect(under.times.oldest(1, [{ from: 199, to: 200 }])).toBe(0);
    }
    // A record below the old watermark is accepted again.
    expect((await under.put({ token: inRun(1), ms: 30, repair: true })).kind).toBe('written');
    expect(under.slots()).toEqual([101]);
  });

  it('resets the watermark before removing any record, and can be rerun after a crash at any point', async () => {
    let crashes = 0;
    for (const underWay of ['lost', 'kept'] as const)
      for (let syncs = 0; syncs < 7; syncs++) {
        under = await ClearUnderTest.open();
        await fill();
        await under.store.watermarks.raise(1, [RUN], { deletedMs: 9 });
        await under.times.note(1, [RUN], 70);
        under.gate.shut('sync');
        const clearing = under.clear([RUN]).catch((error: unknown) => error);
        for (let i = 0; i < syncs; i++) {
          await under.scheduler.reached(() => under.gate.waiting > 0, 5_000);
          await under.gate.release();
        }
        await under.scheduler.reached(() => under.gate.waiting > 0, 5_000);
        under.disk.crash(underWay);
        await under.gate.open();
        await under.reopen();
        void clearing;
        const [watermark] = under.store.watermarks.within(1, RUN);
        const left = under.disk.keys(SHARD_FOLDER, {
          gte: keyAt({ token: 0 }),
          lt: keyAt({ namespace: 2, token: 0 }),
        });
        if (left.length < RECORDS) expect(watermark?.value).toBe(0);
        if (left.length > 0 && left.length < RECORDS) crashes += 1;
        expect(indexEntries(under)).toEqual(wantedEntries(under));
        under.removed = 0;
        expect(await under.cleared([RUN])).toBe(left.length);
        expect(under.slots()).toEqual([]);
        expect(under.store.watermarks.within(1, RUN)).toEqual([{ ...RUN, value: 0 }]);
        await rootsAreThoseOfAnEmptyStore();
      }
    expect(crashes).toBeGreaterThan(1);
  });
});

describe('a clear', () => {
  it('fails when aborted, and leaves the rest to the next one', async () => {
    await fill();
    const abort = new AbortController();
    const clearing = under.clear([RUN], { signal: abort.signal });
    const failure = expect(clearing).rejects.toMatchObject({ code: 'KV_NOT_READY' });
    await under.scheduler.until(() => under.removed > 0, 60_000);
    abort.abort();
    await failure;
    const { removed } = under;
    expect(removed).toBeLessThan(RECORDS);
    expect(await under.cleared([RUN])).toBe(RECORDS - removed);
  });

  it('does nothing if it is already aborted', async () => {
    await fill(3);
    await under.store.watermarks.raise(1, [RUN], { deletedMs: 9 });
    const clearing = under.clear([RUN], { signal: AbortSignal.abort() });
    await expect(clearing).rejects.toMatchObject({ code: 'KV_NOT_READY' });
    expect(under.store.watermarks.within(1, RUN)).toEqual([{ ...RUN, value: 9 }]);
    expect(under.slots()).toHaveLength(3);
  });

  it('waits for room in the store queue, then continues', async () => {
    await fill(100);
    const large = await under.fillBackground();
    const clearing = under.clear([RUN]);
    await turn();
    await under.scheduler.advance(STORE_LIMITS.purgeAgainMs / 2);
    await under.gate.open();
    const written = { kind: 'written' };
    expect(await Promise.all(large)).toEqual([written, written, written]);
    await turn();
    expect(under.removed).toBe(0);
    expect(await under.scheduler.settle(clearing, 600_000)).toBe(100);
  });

  it('takes no time for empty ranges', async () => {
    const runs = Array.from({ length: 500 }, (_, i) => ({ from: 2 * i, to: 2 * i + 1 }));
    expect(await under.clear(runs)).toBe(0);
    expect(under.scheduler.nowMs()).toBe(0);
  });

  it('sizes a page by the index entries, so large values take no extra pages', async () => {
    const value = new Uint8Array(50 * 1024);
    for (let i = 0; i < 9; i++) await under.put({ token: inRun(i), value });
    const clearing = under.clear([RUN]);
    await under.scheduler.until(() => under.removed > 0, 60_000);
    expect(under.removed).toBe(9);
    expect(await under.scheduler.settle(clearing, 600_000)).toBe(9);
  });

  it('keeps a scanned record if its precondition fails by the time the writer decides', async () => {
    await fill(3);
    let isOwner = false;
    const mine = new KvError('KV_EPOCH_CHANGED', 'mine');
    const clearing = under.clear([RUN], { refuses: () => (isOwner ? mine : undefined) });
    const failure = expect(clearing).rejects.toBe(mine);
    await under.removalsWait();
    isOwner = true;
    // The same record arrives again. It is already stored, so it needs no write.
    const again = under.put({ token: inRun(2), name: 'k2', ms: 12 });
    await under.gate.open();
    expect((await again).kind).toBe('written');
    await failure;
    expect(under.slots()).toHaveLength(3);
    expect(under.removed).toBe(0);
  });

  it('applies its precondition to index entries too', async () => {
    const key = tombstoneKey(keyAt({ token: inRun(7) }));
    under.disk.damage(SHARD_FOLDER, key, () => stampValue({ ms: 3, logical: 0 }));
    const mine = new KvError('KV_EPOCH_CHANGED', 'mine');
    const requests: number[] = [];
    const clearing = under.clear([RUN], {
      refuses: (token) => {
        requests.push(token);
        return mine;
      },
    });
    const failure = expect(clearing).rejects.toBe(mine);
    await under.scheduler.advance(1_000);
    await failure;
    expect(requests).toEqual([inRun(7)]);
    expect(under.disk.valueOf(SHARD_FOLDER, key)).toBeDefined();
  });
});
