import { beforeEach, describe, expect, it } from 'vitest';
import { REPAIR_LIMITS } from '../../../src/core/repair/repair-limits.js';
import { HeldRepairs, KEPT_MS } from './held-repairs.js';

let held: HeldRepairs;

beforeEach(async () => {
  held = await HeldRepairs.open();
});

describe('a repair whose driver crashes', () => {
  it.each([0, 1, 2, 3, 4])('resumes with the remaining groups after %i of four', async (groups) => {
    const begun = await held.cutOff(groups);
    const before = held.ended;
    held.ended = [];
    await held.killed();

    const end = await held.toItsEnd();
    const { id, scope, startedAtMs, ranges } = begun;
    expect(end).toMatchObject({ id, scope, startedAtMs, ranges, state: 'done', done: ranges });
    expect(end).toMatchObject({ failed: 0, partial: 0 });
    if (groups === 4) {
      expect(end).toMatchObject({ restarts: 0, resumedAtMs: undefined });
      expect(held.ended).toEqual([]);
      return;
    }
    expect(end.restarts).toBe(1);
    expect(end.resumedAtMs).toBeGreaterThanOrEqual(startedAtMs);
    // No group is repeated or skipped.
    expect(new Set([...before, ...held.ended]).size).toBe(4);
    expect(held.ended.length + before.length).toBe(4);
    expect(held.events()[0]).toMatch(
      new RegExp(`^repair ${id} of every range resumed after a restart`),
    );
  });

  it('covers every requested range regardless of when the crash happens', async () => {
    held.isHeld = false;
    const wanted = new Set<string>();
    for (let afterMs = 0; afterMs <= 60; afterMs += 6) {
      held.ended = [];
      const { id } = await held.begin();
      await held.cluster.scheduler.advance(afterMs);
      await held.killed(afterMs % 12 === 0 ? 'lost' : 'kept');
      await held.cluster.until(() => held.cluster.isSettled(4));
      await held.cluster.scheduler.advance(10_000);
      const job = (await held.jobs()).find((one) => one.id === id);
      expect(job).toMatchObject({ state: 'done', failed: 0, partial: 0, done: job?.ranges });
      for (const group of held.ended) wanted.add(group);
      expect(new Set(held.ended).size).toBe(wanted.size);
    }
    expect(wanted.size).toBe(4);
  });

  it('stays cancelled if it was cancelled before', async () => {
    const { id } = await held.cutOff(1);
    const cancelled = held.call({ action: 'cancel', job: id });
    held.letGo();
    expect(await cancelled).toMatchObject([{ state: 'cancelled' }]);
    await held.killed();
    await held.cluster.scheduler.advance(KEPT_MS);
    expect(held.waiting).toEqual([]);
    expect(await held.only()).toMatchObject({ id, state: 'cancelled', restarts: 0 });
  });

  it('does not start if the job was not yet durable', async () => {
    held.cluster.diskDelayMs = (machine, step) => (machine === 'n1' && step === 'sync' ? 1_000 : 0);
    const started = held.cluster.at('n1').node.admin.repair({ action: 'start', scope: {} });
    let hasReplied = false;
    void started.then(() => (hasReplied = true));
    await held.cluster.scheduler.advance(100);
    expect(hasReplied).toBe(false);
    expect(held.waiting).toEqual([]);
    await held.killed();
    expect(await held.jobs()).toEqual([]);
  });

  it("resumes even if the driver's clock steps back", async () => {
    await held.cutOff(2);
    held.ended = [];
    held.kill();
    held.cluster.stepClock('n1', -3_600_000);
    await held.cluster.start('n1');
    expect(await held.toItsEnd()).toMatchObject({ state: 'done', failed: 0 });
    expect(held.ended).toHaveLength(2);
  });

  it('retries the failed ranges', async () => {
    // The tokens order the groups, so take the first ring in which one fails before the cut.
    for (let seed = 1; seed <= 10; seed++) {
      held = await HeldRepairs.open(seed);
      for (const name of ['n2', 'n3']) held.cluster.kill(name);
      for (const name of ['n2', 'n3'])
        await held.cluster.until(() => held.cluster.sees('n1', name) === 'down');
      // Groups with one live owner fail without a request, so the network does not hold them.
      await held.cutOff(1);
      if ((await held.only()).failed > 0) break;
    }
    const { failed, partial, done } = await held.only();
    expect({ failed: failed > 0, partial: partial > 0 }).toEqual({ failed: true, partial: true });
    for (const name of ['n2', 'n3']) await held.cluster.start(name);
    await held.killed();
    await held.cluster.until(() => held.waiting.length > 0);
    expect(await held.only()).toMatchObject({ failed: 0, partial, done });
    const end = await held.toItsEnd();
    expect(end).toMatchObject({ state: 'done', failed: 0, partial, done: end.ranges });
  });
});

describe('a repair whose namespace is dropped', () => {
  it('skips that namespace', async () => {
    await held.orders('create');
    const { ranges } = await held.begin();
    await held.cluster.until(() => held.waiting.length > 0);
    await held.orders('drop');
    const before = held.cluster.scheduler.nowMs();
    expect(await held.toItsEnd()).toMatchObject({ state: 'done', ranges, done: ranges, failed: 0 });
    // It did not wait for a retry.
    expect(held.cluster.scheduler.nowMs() - before).toBeLessThan(REPAIR_LIMITS.againMs);
  });
});

describe('a repair whose ranges gain an owner', () => {
  it('includes the new owner', async () => {
    const { cluster } = held;
    const { topology } = cluster.at('n1').node.admin;
    const replicate = async (copies: number): Promise<void> => {
      const replication = { dc1: copies };
      const change = { action: 'replicate', namespace: 'default', replication } as const;
      const how = { checks: 'skip', commit: true, dryRun: false } as const;
      await cluster.run(topology.change({ change, ...how }, 5_000));
      await cluster.until(() => cluster.view('n1').metadata.plan === undefined, 120_000);
    };
    await replicate(2);
    await held.begin();
    await held.goOver(1);
    await cluster.until(() => held.waiting.length > 0);
    held.ended = [];
    await replicate(3);
    expect(await held.toItsEnd()).toMatchObject({ state: 'done', failed: 0, partial: 0 });
    expect(held.ended.length).toBeGreaterThan(1);
    expect(held.unplanned).not.toEqual([]);
  });
});

describe('a repair whose driver is stopped', () => {
  it('resumes with the next group after a restart', async () => {
    await held.begin();
    await held.goOver(1);
    await held.cluster.until(() => held.waiting.length > 0);
    held.letGo();
    await held.cluster.until(() => held.ended.length === 2);
    // A group ends with its purge, and the next one then begins.
    await held.cluster.until(() => held.waiting.length > 0);
    // Only the shutdown persists the progress of the second group.
    const drained = held.cluster.drain('n1');
    held.letGo();
    await held.cluster.run(drained);
    held.ended = [];
    held.waiting = [];
    await held.cluster.start('n1');
    expect(await held.only()).toMatchObject({ state: 'running', restarts: 1 });
    expect(await held.toItsEnd()).toMatchObject({ state: 'done', failed: 0 });
    expect(held.ended).toHaveLength(2);
  });

  it('waits for the other owners after a full restart before it reports a range as partial', async () => {
    await held.cutOff(1);
    for (const name of ['n1', 'n2', 'n3', 'n4']) held.cluster.kill(name);
    held.waiting = [];
    const first = held.cluster.launch('n1');
    held.cluster.launch('n2');
    await held.cluster.scheduler.advance(20_000);
    held.cluster.launch('n3');
    held.cluster.launch('n4');
    await held.cluster.until(() => first.isUp() && held.cluster.isSettled(4));
    expect(await held.toItsEnd()).toMatchObject({ state: 'done', failed: 0, partial: 0, away: [] });
  });
});

describe('a repair that resumes after a restart', () => {
  const interrupted = async (reason: RegExp): Promise<void> => {
    const problem = expect.stringMatching(reason) as unknown;
    expect(await held.only()).toMatchObject({ state: 'interrupted', problem });
    expect(held.events()).toHaveLength(1);
    expect(held.events()[0]).toMatch(/^repair r-.* was interrupted: /);
    await held.killed();
    expect(await held.only()).toMatchObject({ state: 'interrupted', problem });
    expect(held.events()).toEqual([]);
  };

  it('is interrupted, with one event, if its target node was removed', async () => {
    await held.begin({ node: 'n4' });
    await held.goOver(1);
    held.kill();
    held.cluster.kill('n4');
    await held.cluster.remove('n2', 'n4');
    await held.cluster.start('n1');
    await held.cluster.until(() => held.cluster.epoch('n1') === held.cluster.epoch('n2'));
    await held.cluster.scheduler.advance(REPAIR_LIMITS.resumeWaitMs);
    await interrupted(/^cannot resume after a restart: node n4 does not exist/);
  });

  it('is interrupted if its namespace was dropped, unless it covers all ranges', async () => {
    await held.orders('create');
    const of = await held.begin({ namespace: 'orders' });
    const all = await held.begin();
    await held.orders('drop');
    held.kill();
    held.isHeld = false;
    await held.cluster.start('n1');
    await held.cluster.until(() => held.cluster.isSettled(4));
    await held.cluster.scheduler.advance(10_000);
    const [first, second] = await held.jobs();
    const problem =
      'cannot resume after a restart: namespace orders does not exist: the cluster has default';
    expect(first).toMatchObject({ id: of.id, state: 'interrupted', problem });
    expect(second).toMatchObject({ id: all.id, state: 'done', ranges: 64, done: 64, failed: 0 });
    expect(all.ranges).toBe(64);
  });

  it('is interrupted after too many restarts without progress', async () => {
    await held.begin();
    for (let i = 0; i < REPAIR_LIMITS.jobRestarts; i++) {
      await held.killed();
      expect(await held.only()).toMatchObject({ state: 'running', restarts: i + 1 });
    }
    await held.killed();
    await interrupted(/^no progress after 10 consecutive restarts of this node$/);
  });

  it('survives any number of restarts while it makes progress', async () => {
    await held.begin();
    for (let round = 0; round < 2; round++) {
      for (let i = 1; i < REPAIR_LIMITS.jobRestarts; i++) await held.killed();
      await held.goOver(1);
    }
    expect(await held.toItsEnd()).toMatchObject({ state: 'done', failed: 0, restarts: 18 });
  });
});
