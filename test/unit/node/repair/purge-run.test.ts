import { beforeEach, describe, expect, it } from 'vitest';
import { splitRuns } from '../../../../src/core/hash-tree/leaf-runs.js';
import { BUDGET, PACE, UPKEEP } from '../../../../src/core/pace-limits.js';
import { REPAIR_LIMITS } from '../../../../src/core/repair/repair-limits.js';
import { SLOT_COUNT } from '../../../../src/core/ring/token.js';
import { PurgeRuns, type PurgeEnd } from '../../../../src/node/repair/purge-run.js';
import { UpkeepPacer } from '../../../../src/pacing/upkeep-pacer.js';
import { ReadLimit } from '../../../../src/store/read-limit.js';
import { StoreUnderTest } from '../../../support/store/store-harness.js';

const ALL = { from: 0, to: SLOT_COUNT, value: 1e6 };
const KEYS = Array.from({ length: 600 }, (_, i) => `k${i}`);

let under: StoreUnderTest;

beforeEach(async () => {
  under = await StoreUnderTest.open();
  await Promise.all(KEYS.map((key, i) => under.apply({ key, ms: 1 + i, tombstone: true })));
  await under.store.watermarks.raise(1, [ALL], { deletedMs: ALL.value });
});

function purging(signal: AbortSignal, after?: Uint8Array): Promise<PurgeEnd> {
  const { store, clock } = under;
  return new PurgeRuns({ store, clock, limit: new ReadLimit({ clock }, signal) }, signal).purge(1, {
    watermarks: [ALL],
    after,
  });
}

describe('a tombstone purge during repair', () => {
  it('reports how many tombstones it removed', async () => {
    const live = new AbortController().signal;
    const end = await under.scheduler.settle(purging(live), 600_000);
    expect(end).toEqual({ dropped: KEYS.length, until: undefined });
    expect(await under.textOf('k1')).toBe('(missing)');
  });

  it('takes no time for runs without tombstones, in whatever order they come', async () => {
    const { store, clock, scheduler } = under;
    const { signal } = new AbortController();
    const runner = new PurgeRuns({ store, clock, limit: new ReadLimit({ clock }, signal) }, signal);
    const runs = splitRuns([ALL], 400).map(([run]) => ({ ...ALL, ...run }));
    const request = { watermarks: [...runs.slice(200), ...runs.slice(0, 200)], after: undefined };
    expect((await scheduler.settle(runner.purge(1, request), 600_000)).dropped).toBe(KEYS.length);
    await under.apply({ key: 'late', ms: 2e6, tombstone: true });
    const startMs = clock.monotonicMs();
    await scheduler.settle(runner.purge(1, request), 600_000);
    expect(clock.monotonicMs() - startMs).toBeLessThan(runs.length / 20);
  });

  it('stops before the request deadline, and resumes where it stopped', async () => {
    const live = new AbortController().signal;
    const swap = under.store.swap.bind(under.store);
    under.store.swap = (change, done) => {
      under.clock.after(3_000, () => {
        swap(change, done);
      });
    };
    const ends: PurgeEnd[] = [];
    do {
      const startMs = under.clock.monotonicMs();
      const purge = purging(live, ends.at(-1)?.until);
      ends.push(await under.scheduler.settle(purge, 600_000));
      expect(under.clock.monotonicMs() - startMs).toBeLessThan(REPAIR_LIMITS.requestMs);
    } while (ends.at(-1)?.until !== undefined);
    expect(ends.length).toBeGreaterThan(1);
    expect(ends.reduce((sum, { dropped }) => sum + dropped, 0)).toBe(KEYS.length);
    expect(await under.textOf('k599')).toBe('(missing)');
  });

  it('leaves its read limit while deletes outrun it, and slows no writer after its end', async () => {
    const { store, clock } = under;
    const { signal } = new AbortController();
    let deletes = 0;
    const pace = new UpkeepPacer({ clock }, { added: () => (deletes += 20_000), ...PACE.purge });
    const limit = new ReadLimit({ clock }, signal);
    const request = { watermarks: [ALL], after: undefined };
    const purge = new PurgeRuns({ store, clock, limit, pace }, signal).purge(1, request);
    expect((await under.scheduler.settle(purge, 600_000)).dropped).toBe(KEYS.length);
    expect(limit.total.entries).toBeLessThan(KEYS.length);
    expect(pace.urgency).toBeLessThanOrEqual(BUDGET.slowWrites.from);
  });

  it('carries what it owes to the next range, until one has nothing to purge', async () => {
    const { store, clock } = under;
    const { signal } = new AbortController();
    let deletes = 0;
    const pace = new UpkeepPacer({ clock }, { added: () => (deletes += 1_000), ...PACE.purge });
    const runner = new PurgeRuns(
      { store, clock, limit: new ReadLimit({ clock }, signal), pace },
      signal,
    );
    const request = { watermarks: [ALL], after: undefined };
    await under.scheduler.settle(runner.purge(1, request), 600_000);
    expect(pace.owed).toBeGreaterThan(0);
    // Deletes between two ranges, while the repair compares, count only up to a bound.
    deletes += 1e6;
    pace.advance(0);
    expect(pace.owed).toBe(UPKEEP.owed.suspended);
    await under.scheduler.settle(runner.purge(1, request), 600_000);
    expect(pace.urgency).toBe(0);
  });

  it('purges nothing above its own cut-off, whatever the driver asks', async () => {
    await under.scheduler.settle(under.store.watermarks.resetRun(1, ALL), 600_000);
    const end = await under.scheduler.settle(purging(new AbortController().signal), 600_000);
    expect(end.dropped).toBe(0);
    expect(await under.read('k1')).toMatchObject({ kind: 'found' });
  });

  it('fails if it is aborted', async () => {
    const stop = new AbortController();
    const ended = expect(purging(stop.signal)).rejects.toMatchObject({ code: 'KV_NOT_READY' });
    await under.scheduler.advance(1);
    stop.abort();
    await ended;
  });
});
