import { expect, it } from 'vitest';
import { throttleOf } from '../../../src/cli/job/job-throttle.js';
import { ClientLoadMonitor } from '../../../src/pacing/client-load-monitor.js';
import { WorkScheduler } from '../../../src/pacing/work-scheduler.js';
import { WorkWatch } from '../../../src/sim/run/work-watch.js';
import { idlePlanJob } from '../../../src/wording/job-progress.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { favourClients } from '../../support/cluster/favour.js';
import { FeedCluster } from '../../support/feed/feed-cluster.js';
import { keysOf } from '../../support/scan/scan-cluster.js';
import { inMethod } from '../../support/sim/find-violation.js';

const JOB = { ...idlePlanJob('p-1', 'done', ''), state: 'running' } as const;

/** Runs a decommission beside 100 reads a second, on nodes whose work takes processor time. */
async function leaveBesideReads(plant?: () => () => void, bytesPerMs = 50_000, isBalanced = false) {
  const cluster = await FeedCluster.withFeed(3, {}, (sim) => {
    sim.cpu = { eventMs: 0.1, bytesPerMs: 50_000 };
  });
  const { scheduler, kv } = cluster;
  for (const part of 'abcdef') await cluster.fill(keysOf(100, part), 'v'.repeat(30_000));
  await cluster.addNode('n4');
  if (!isBalanced) await favourClients(cluster);
  const seen = { rules: new Set<string>(), readMs: [] as number[], share: 1 };
  const watch = new WorkWatch();
  const every = (ms: number, run: () => Promise<void>): void =>
    void scheduler.after(ms, () => {
      void run();
      every(ms, run);
    });
  every(10, async () => {
    const startMs = scheduler.nowMs();
    await kv.get(`absent${seen.readMs.length}`, { level: 'all' }).catch(() => undefined);
    seen.readMs.push(scheduler.nowMs() - startMs);
  });
  every(1_000, async () => {
    for (const run of cluster.running()) watch.check(run, { add: (rule) => seen.rules.add(rule) });
    seen.share = Math.min(seen.share, (await throttleOf(kv, JOB))?.share ?? 1);
  });
  await scheduler.advance(2_000);
  const atRestMs = Math.max(...seen.readMs.splice(0).slice(100));
  const undo = plant?.();
  for (const { process } of cluster.running()) process.cpu = { eventMs: 0.1, bytesPerMs };
  // A step pays only for the time that passes while it runs.
  if (bytesPerMs < 50_000) cluster.diskDelayMs = () => 20;
  try {
    await cluster.change('n1', { action: 'leave', node: 'n4' }, { commit: true, checks: 'skip' });
    const isDone = await scheduler.reached(
      () => cluster.members('n1').includes('n4 removed'),
      25_000,
    );
    // A few reads meet a change of the ring, and are retried.
    const p99Ms = seen.readMs.sort((a, b) => b - a)[Math.floor(seen.readMs.length / 100)] ?? NaN;
    return { isDone, p99Ms, slowdown: p99Ms / atRestMs, rules: [...seen.rules], share: seen.share };
  } finally {
    undo?.();
  }
}

it('a decommission ends, and keeps the p99 of reads within the latency target', async () => {
  const { p99Ms, ...rest } = await leaveBesideReads(undefined, undefined, true);
  expect(rest).toMatchObject({ isDone: true, rules: [] });
  expect(p99Ms).toBeLessThan(10);
});

it('with clients favoured, it shows its share, and at most doubles the p99 of reads', async () => {
  const { slowdown, share, ...rest } = await leaveBesideReads();
  expect(rest).toMatchObject({ isDone: true, rules: [] });
  expect(slowdown).toBeLessThan(2);
  expect(share).toBeLessThan(0.5);
});

it('the same work delays reads if the nodes overlook their clients', async () => {
  const { slowdown } = await leaveBesideReads(
    inMethod(ClientLoadMonitor.prototype, 'budget', () => () => undefined),
  );
  expect(slowdown).toBeGreaterThan(2);
});

it('the simulator notices a class without a least share', async () => {
  const { rules } = await leaveBesideReads(
    inMethod(WorkScheduler.prototype, 'shareOf', () => (work) => (work === 'streaming' ? 1e-9 : 1)),
  );
  expect(rules).toContain('work-starved');
});

it('the simulator notices work that waits for no turn', async () => {
  const plant = inMethod(WorkScheduler.prototype, 'turn', () => () => Promise.resolve());
  expect((await leaveBesideReads(plant, 1_000)).rules).toContain('work-over-budget');
});

it('a simulated node that lacks processor time refuses what it cannot start soon', async () => {
  const cluster = await BootedCluster.of(3);
  const { client } = cluster.client('c1');
  const get = (i: number) => client.get(Uint8Array.of(1, i), { level: 'all' }).catch(String);
  await cluster.run(get(0));
  // In the first moments of a cluster, the outcome depends on which keys the burst has.
  await cluster.scheduler.advance(400);
  for (const { process } of cluster.running()) process.cpu = { eventMs: 20, bytesPerMs: 50_000 };
  const results = await cluster.run(Promise.all(Array.from({ length: 200 }, (_, i) => get(i))));
  expect(results).toContainEqual(expect.stringContaining('short of processor time'));
});
