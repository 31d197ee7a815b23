import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import type { Member, MetadataChange } from '../../../../src/core/metadata/cluster-metadata.js';
import { RING_SIZE, SLOT_COUNT } from '../../../../src/core/ring/token.js';
import { STORE_LIMITS } from '../../../../src/core/store-limits.js';
import { idOf, nodeOf } from '../../../support/metadata/states.js';
import { CleanerUnderTest, FOREIGN, OWN, PARTS, slotsOf } from './cleaner-harness.js';
import { fourNodes } from './views-under-test.js';

const ALL = { from: 0, to: SLOT_COUNT };
const NEVER = new AbortController().signal;
const SOON = STORE_LIMITS.leftoverAfterMs + 2_000;
/** Node 5 joins. */
const JOIN: MetadataChange = {
  kind: 'stage-join',
  member: nodeOf(5),
  tokens: [1, 3, 5, 7, 9, 11, 13, 15].map((i) => (i * RING_SIZE) / 16 + RING_SIZE / 32),
  replaces: undefined,
};
const LEAVE: MetadataChange = { kind: 'stage-leave', nodeId: idOf(4), isDead: false };

let under: CleanerUnderTest;

beforeEach(async () => {
  under = await CleanerUnderTest.open();
});

afterEach(async () => {
  await under.stop();
  expect(under.views.listeners).toBe(0);
});

describe('the unowned range cleaner', () => {
  it('removes only the records of unowned ranges, after a startup delay', async () => {
    await under.putAll();
    await under.store.watermarks.raise(1, [ALL], { deletedMs: 3 });
    await under.times.note(1, [ALL], 70);
    under.cleaner.start();
    await under.scheduler.advance(STORE_LIMITS.leftoverAfterMs - 1);
    expect(under.slots()).toHaveLength(16);
    await under.scheduler.advance(2_000);
    expect(under.slots()).toEqual(slotsOf(OWN));
    expect(under.counted('records_total')).toBe(4);
    expect(under.counted('ranges')).toBe(0);
    expect(under.logText()).toContain('removing the records of unowned ranges');
    for (const slot of slotsOf(PARTS)) {
      const isOwn = slotsOf(OWN).includes(slot);
      const run = { from: slot, to: slot + 1 };
      expect(under.store.watermarks.within(1, run)[0]?.value).toBe(isOwn ? 3 : 0);
      expect(under.times.oldest(1, [run])).toBe(isOwn ? 70 : 0);
    }
    await under.complete();
    expect((await under.hashTree.verify()).differing).toEqual([]);
  });

  it('slows down beside clients, but far less for clears that a plan requests', async () => {
    const slots = slotsOf(FOREIGN.slice(0, 1)).map((slot) => ({ from: slot, to: slot + 1 }));
    /** Returns the virtual time in ms taken to remove 2560 records. */
    const timeOf = async (hasClients: boolean, work: () => unknown): Promise<number> => {
      under.hasClients = hasClients;
      await under.putAll(FOREIGN.slice(0, 1), 2560);
      const before = under.counted('records_total');
      const working = Promise.resolve(work());
      const removed = (): number => under.counted('records_total') - before;
      await under.scheduler.until(() => removed() > 0, 60_000);
      const fromMs = under.scheduler.nowMs();
      await under.scheduler.until(() => removed() === 2560, 60_000);
      const tookMs = under.scheduler.nowMs() - fromMs;
      await under.scheduler.settle(working, 60_000);
      return tookMs;
    };
    const clears = (): Promise<number> =>
      under.cleaner.clear(1, slots, new AbortController().signal);
    const sentMs = await timeOf(false, clears);
    const requestedMs = await timeOf(true, clears);
    // The pages of an idle node are sixteen times as large.
    expect(requestedMs).toBeLessThan(20 * sentMs);
    await under.scheduler.advance(5_000);
    const lateMs = await timeOf(true, () => {
      under.cleaner.start();
    });
    expect(lateMs).toBeGreaterThan(8 * requestedMs);
  });

  it("follows each namespace's own replication", async () => {
    const namespace = {
      name: 'few',
      mode: 'lww',
      replication: { dc1: 1 },
      defaultTtlMs: undefined,
      defaultLevel: 'quorum',
    } as const;
    under.views.change({ kind: 'create-namespace', namespace });
    const id = under.views.now.metadata.epoch;
    await under.putAll();
    for (const token of PARTS) await under.put({ namespace: id, token });
    // This cleaner ignores namespaces that do not exist or are not known yet.
    for (const other of [2, id + 1]) await under.put({ namespace: other, token: PARTS[0]! });
    under.cleaner.start();
    await under.scheduler.advance(SOON);
    expect(under.slots()).toEqual(slotsOf(OWN));
    expect(under.slots(id)).toEqual(slotsOf(PARTS.filter((_, i) => i % 4 === 3)));
    expect([under.slots(2), under.slots(id + 1)]).toEqual(
      [[0], [0]].map(() => slotsOf([PARTS[0]!])),
    );
  });

  it('removes nothing unless the node owns tokens in an open cluster, because it may hold the last replica', async () => {
    const whole = fourNodes();
    const closed = { ...whole, opened: false };
    const [first, ...others] = whole.members as [Member, ...Member[]];
    const removed = {
      ...whole,
      members: [{ ...first, state: 'removed' as const, tokens: [] }, ...others],
    };
    const joining = {
      ...whole,
      members: [{ ...first, state: 'joining' as const, tokens: [] }, ...others],
    };
    const tokenless = { ...whole, members: [{ ...first, tokens: [] }, ...others] };
    const foreign = { ...whole, members: others };
    await under.putAll();
    for (const state of [undefined, closed, removed, joining, tokenless, foreign]) {
      await under.stop();
      under.enter(state);
      under.cleaner.start();
      await under.scheduler.advance(SOON);
      expect(under.slots()).toHaveLength(16);
    }
  });

  it('finds records in any number of ranges', async () => {
    const parts = Array.from({ length: 128 }, (_, i) => (i * RING_SIZE) / 128 + 5_000);
    under.enter(fourNodes(32));
    await under.putAll(parts);
    under.cleaner.start();
    await under.scheduler.advance(SOON);
    expect(under.slots()).toEqual(slotsOf(parts.filter((_, i) => i % 4 !== 0)));
  });

  it('does not touch the disk of a node that owns everything', async () => {
    await under.putAll();
    under.views.change({ kind: 'remove', nodeId: idOf(4) });
    under.cleaner.start();
    await under.scheduler.advance(SOON);
    expect(under.scans).toBe(0);
    expect(under.slots()).toHaveLength(16);
  });
});

describe('the progress of a cleanup', () => {
  it('leaves unowned keys out before their removal begins, and ends with it', async () => {
    await under.putAll(PARTS, 50);
    await under.scheduler.settle(
      under.store.counts.count(
        under.store,
        { clock: under.clock, log: under.log.logger('keys') },
        NEVER,
      ),
      60_000,
    );
    under.cleaner.start();
    await under.scheduler.advance(1_000);
    expect(under.progress.unownedShare(1)).toBe(1 / 4);
    expect(under.progress.work()).toMatchObject([
      { group: 'unowned', phase: 'waiting', leftRecords: 200, removedRecords: 0, garbageBytes: 0 },
    ]);
    const { neededBytes } = under.store.engine.logFigures();
    // So little garbage is not worth a collection.
    expect(under.progress.work()[0]!.stayingBytes / neededBytes).toBeCloseTo(1 / 4, 2);
    await under.scheduler.advance(SOON);
    expect(under.progress.unownedShare(1)).toBe(0);
    expect(under.progress.work()).toEqual([]);
  });
});

describe('a cleanup pass', () => {
  it('runs after a plan finishes, never during it', async () => {
    under.cleaner.start();
    await under.scheduler.advance(SOON);
    await under.putAll();
    under.views.change(JOIN, { kind: 'begin-plan' });
    for (const step of ['write-both', 'read-new'] as const) {
      await under.scheduler.advance(2 * STORE_LIMITS.leftoverEveryMs);
      under.views.step(step);
    }
    await under.scheduler.advance(2 * STORE_LIMITS.leftoverEveryMs);
    expect(under.slots()).toEqual(slotsOf(PARTS));
    under.views.step('done');
    await under.scheduler.advance(STORE_LIMITS.leftoverAfterMs - 1);
    expect(under.slots()).toEqual(slotsOf(PARTS));
    await under.scheduler.advance(2_000);
    const kept = OWN.filter((token) => under.isOwn(token));
    expect(kept.length).toBeLessThan(OWN.length);
    expect(under.slots()).toEqual(slotsOf(kept));
  });

  it('runs after a cancelled plan that sent data to the new owners', async () => {
    await under.putAll(OWN);
    under.views.change(LEAVE, { kind: 'begin-plan' });
    under.cleaner.start();
    under.views.step('write-both');
    await under.putAll(FOREIGN);
    await under.scheduler.advance(STORE_LIMITS.leftoverEveryMs);
    expect(under.slots()).toHaveLength(16);
    under.views.step('cancelled');
    await under.scheduler.advance(SOON);
    expect(under.slots()).toEqual(slotsOf(OWN));
  });

  it('runs periodically, with no scans in between', async () => {
    under.cleaner.start();
    await under.scheduler.advance(SOON);
    const before = under.scans;
    expect(before).toBeGreaterThan(0);
    await under.putAll();
    await under.scheduler.advance(STORE_LIMITS.leftoverEveryMs - SOON);
    expect(under.scans).toBe(before);
    await under.scheduler.advance(SOON + 10_000);
    expect(under.slots()).toEqual(slotsOf(OWN));
  });

  it('is retried a minute after a failure', async () => {
    await under.putAll();
    // The first search only counts the keys.
    let failures = 2;
    const { store } = under;
    under.enter(fourNodes(), (range) => {
      if (failures-- > 0) return failing();
      return store.scanHeads(range);
    });
    under.cleaner.start();
    await under.scheduler.advance(SOON);
    expect(under.logText()).toContain('will retry');
    expect(under.slots()).toHaveLength(16);
    await under.scheduler.advance(STORE_LIMITS.leftoverAgainMs);
    expect(under.slots()).toEqual(slotsOf(OWN));
  });
});

function failing(): AsyncIterable<never> {
  const error = new KvError('KV_STORE_FAILED', 'a block cannot be read');
  return { [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(error) }) };
}

describe('a plan that starts during cleanup', () => {
  it('suspends it from the next page until the plan is over', async () => {
    await under.putAll(PARTS, 600);
    under.cleaner.start();
    await under.scheduler.until(() => under.counted('records_total') > 0, SOON);
    under.views.change(LEAVE, { kind: 'begin-plan' });
    await under.scheduler.advance(SOON);
    const removed = under.counted('records_total');
    expect(removed).toBeLessThan(4 * 600);
    expect(under.counted('ranges')).toBeGreaterThan(0);
    await under.scheduler.advance(2 * STORE_LIMITS.leftoverEveryMs);
    expect(under.counted('records_total')).toBe(removed);
    under.views.step('cancelled');
    await under.scheduler.advance(2 * SOON);
    expect(under.counted('records_total')).toBe(4 * 600);
    expect(under.counted('ranges')).toBe(0);
    expect(under.logText()).not.toContain('warn');
  });

  it('loses no write to the new owner, even of a record that was about to be removed', async () => {
    await under.putAll(FOREIGN);
    under.cleaner.start();
    await under.removalsWait();
    under.views.change(LEAVE, { kind: 'begin-plan' });
    under.views.step('write-both');
    expect(FOREIGN.every((token) => under.isOwn(token))).toBe(true);
    const written = under.putAll(FOREIGN);
    await under.gate.open();
    await written;
    await under.scheduler.advance(SOON);
    expect(under.slots()).toEqual(slotsOf(FOREIGN));
    expect(under.counted('records_total')).toBe(0);
  });
});
