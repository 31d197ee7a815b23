import { describe, expect, it } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { pace, start, through, via } from './paced-load.js';

const MODES = ['lww', 'serial', 'siblings'] as const;
const WARM_UP = { perSecond: 500, forMs: 400 };
const DISK_MS = 0.1;

/** Boots three nodes without caches. The others prefer n3, because it is the nearest. */
async function booted(mode: (typeof MODES)[number] = 'lww'): Promise<BootedCluster> {
  const cluster = new BootedCluster(new Scheduler(eachTurn), 1);
  cluster.startOptions = { cacheBytes: 0, repairCycleMs: 86_400_000 };
  cluster.network.options = {
    latencyMs: (from, to) => (from === 'n3' || to === 'n3' ? 0.15 : 0.2),
    loss: () => 0,
  };
  await cluster.boot(3);
  await createNamespace(cluster, { mode, defaultLevel: mode === 'serial' ? mode : 'quorum' });
  cluster.diskDelayMs = () => DISK_MS;
  await cluster.scheduler.advance(2_000);
  await pace(cluster, WARM_UP, through(cluster, ['n1', 'n2', 'n3'], { namespace: NAMESPACE }));
  return cluster;
}

function pause(cluster: BootedCluster, { atMs = 0, forMs = 0 }): void {
  const { process } = cluster.at('n3');
  cluster.scheduler.after(atMs, () => process.pause());
  cluster.scheduler.after(atMs + forMs, () => process.resume());
}

function total(cluster: BootedCluster, metric: string): number {
  return cluster.running().reduce((sum, { metrics }) => sum + metrics.value(metric), 0);
}

interface Slowdown {
  readonly what: string;
  readonly load: { readonly perSecond: number; readonly forMs: number };
  readonly begin: (cluster: BootedCluster) => void;
  /** Whether n3 can still coordinate quickly. */
  readonly coordinates?: boolean;
}

const TROUBLES: readonly Slowdown[] = [
  {
    what: 'is paused for 1 s',
    load: { perSecond: 500, forMs: 1_200 },
    begin: (cluster) => pause(cluster, { atMs: 50, forMs: 1_000 }),
  },
  {
    what: 'is paused for 10 s',
    load: { perSecond: 60, forMs: 11_000 },
    begin: (cluster) => pause(cluster, { atMs: 50, forMs: 10_000 }),
  },
  {
    what: 'is paused for 30 ms in every 100',
    load: { perSecond: 500, forMs: 1_000 },
    begin: (cluster) => {
      for (let atMs = 0; atMs < 1_000; atMs += 100) pause(cluster, { atMs, forMs: 30 });
    },
  },
  {
    what: 'has a disk that takes 30 ms',
    load: { perSecond: 500, forMs: 1_500 },
    begin: (cluster) => (cluster.diskDelayMs = (name) => (name === 'n3' ? 30 : DISK_MS)),
    coordinates: true,
  },
];

describe.each(MODES)('in %s mode, p99 stays below 10 ms', (mode) => {
  it.each(TROUBLES)('at the coordinators while one node $what', async (slowdown) => {
    const cluster = await booted(mode);
    const names = slowdown.coordinates === true ? ['n1', 'n2', 'n3'] : ['n1', 'n2'];
    slowdown.begin(cluster);
    const operate = through(cluster, names, { namespace: NAMESPACE });
    const { errors, p99Ms } = await pace(cluster, slowdown.load, operate);
    expect(errors).toEqual([]);
    expect(p99Ms).toBeLessThan(10);
    expect(total(cluster, 'kv_coordinator_hedges_won_total')).toBeGreaterThan(0);
  });

  it.each(TROUBLES)('at a client while one node $what', async (slowdown) => {
    const cluster = await booted(mode);
    // A put of a sibling is never hedged, so it waits for a coordinator that pauses.
    const putEvery = mode === 'siblings' && slowdown.coordinates !== true ? Infinity : 5;
    const operate = via(cluster.client('c1').client, { namespace: NAMESPACE, putEvery });
    await pace(cluster, WARM_UP, operate);
    slowdown.begin(cluster);
    const { errors, p99Ms } = await pace(cluster, slowdown.load, operate);
    expect(errors).toEqual([]);
    expect(p99Ms).toBeLessThan(10);
  });
});

describe('a write at quorum', () => {
  // As many bytes as 2,000 writes of 10 KB a second, so the link's queue fills within a second.
  // After two, the first writes have timed out and become hints.
  it.each([200, 3_000])('is not delayed or refused by a pause of %i ms', async (forMs) => {
    const cluster = await booted();
    pause(cluster, { forMs });
    const operate = through(cluster, ['n1'], { putEvery: 1, valueBytes: 500_000 });
    const { errors, maxMs } = await pace(cluster, { perSecond: 40, forMs: forMs + 500 }, operate);
    expect(errors).toEqual([]);
    expect(maxMs).toBeLessThan(3);
  });
});

describe('hedges', () => {
  const gets = { putEvery: Infinity };

  it('are not sent in a calm cluster', async () => {
    const cluster = await booted();
    await pace(cluster, WARM_UP, through(cluster, ['n1', 'n2', 'n3']));
    expect(total(cluster, 'kv_coordinator_hedges_total')).toBe(0);
    expect(total(cluster, 'kv_coordinator_late_replicas')).toBe(0);
  });

  it('stay within budget when many replies are late', async () => {
    const cluster = await booted();
    await cluster.execute('n1', { kind: 'put', key: 'first', value: 'v' });
    // A lost reply is late, but does not raise the delay.
    cluster.network.options = { latencyMs: () => 0.2, loss: () => 0.15 };
    const load = { perSecond: 1_000, forMs: 2_000 };
    await start(cluster, load, through(cluster, ['n1'], gets));
    const earned = 2 * (load.perSecond / 10 + LIMITS.retriesPerSecond);
    expect(total(cluster, 'kv_coordinator_hedges_total')).toBeLessThanOrEqual(
      LIMITS.replicaHedgeTokens + earned + 1,
    );
    expect(total(cluster, 'kv_coordinator_hedges_denied_total')).toBeGreaterThan(0);
  });

  it('let throughput recover within 5 s after an overload', async () => {
    const cluster = await booted();
    // Each disk serves one read at a time, 250 a second. Hedging every read would halve that.
    const freeAtMs = new Map<string, number>();
    cluster.diskDelayMs = (name, step) => {
      const nowMs = cluster.scheduler.nowMs();
      if (step !== 'read') return DISK_MS;
      const doneMs = Math.max(nowMs, freeAtMs.get(name) ?? 0) + 4;
      freeAtMs.set(name, doneMs);
      return doneMs - nowMs;
    };
    const operate = through(cluster, ['n1', 'n2', 'n3'], { level: 'one', ...gets });
    const defaults = { perSecond: 400, forMs: 1_000 };
    await pace(cluster, defaults, operate);
    const overload = await start(cluster, { perSecond: 1_200, forMs: 1_000 }, operate);
    const recovery = await start(cluster, { ...defaults, forMs: 5_000 }, operate);
    const after = await pace(cluster, defaults, operate);
    expect((await overload()).p99Ms).toBeGreaterThan(500);
    expect((await recovery()).errors).toEqual([]);
    expect(after.errors).toEqual([]);
    expect(after.p99Ms).toBeLessThan(25);
  });
});
