import { expect } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import type { NamespaceMode } from '../../../src/core/metadata/cluster-metadata.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { BootedCluster } from '../cluster/booted-cluster.js';
import { pace, start, through, via } from './paced-load.js';

export const WARM_UP = { perSecond: 500, forMs: 400 };
export const DISK_MS = 0.1;
const gets = { putEvery: Infinity };

/** Boots three nodes without caches. The others prefer n3, because it is the nearest. */
export async function booted(mode: NamespaceMode = 'lww'): Promise<BootedCluster> {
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

export function pause(cluster: BootedCluster, { atMs = 0, forMs = 0 }): void {
  const { process } = cluster.at('n3');
  cluster.scheduler.after(atMs, () => process.pause());
  cluster.scheduler.after(atMs + forMs, () => process.resume());
}

export function total(cluster: BootedCluster, metric: string): number {
  return cluster.running().reduce((sum, { metrics }) => sum + metrics.value(metric), 0);
}

/** Pauses a node or a router for 30 ms in every 100, while a client uses two routers. */
export async function expectQuickThroughRouters(paused: string, direct = true): Promise<void> {
  const cluster = await booted();
  const routers = ['r1', 'r2'];
  for (const name of routers) await cluster.routers.start(name, { direct });
  const { client } = cluster.client('c1', { endpoints: routers.map(clientAddressOf) });
  const operate = via(client, { namespace: NAMESPACE });
  await pace(cluster, WARM_UP, operate);
  const { process } = cluster.routers.find(paused) ?? cluster.at(paused);
  for (let atMs = 0; atMs < 1_000; atMs += 100) {
    cluster.scheduler.after(atMs, () => process.pause());
    cluster.scheduler.after(atMs + 30, () => process.resume());
  }
  const { errors, p99Ms } = await pace(cluster, { perSecond: 500, forMs: 1_000 }, operate);
  expect(errors).toEqual([]);
  expect(p99Ms).toBeLessThan(10);
}

/** Loses many replies, and compares a coordinator's hedges with what its budget earns. */
export async function expectHedgesWithinBudget(): Promise<void> {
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
}

/** Overloads the disks for a second, and expects the usual latency 5 s later. */
export async function expectRecoveryAfterOverload(): Promise<void> {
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
}
