import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { Prng } from '../../../src/stdx/prng.js';
import { release } from '../../support/metadata/changes.js';
import { LogCluster } from '../../support/metadata/log-cluster.js';

/**
 * Runs concurrent proposals with message loss, crashes and restarts, then lets the cluster settle.
 */
async function storm(seed: number): Promise<LogCluster> {
  const prng = new Prng(seed);
  const cluster = await LogCluster.of(5, seed);
  cluster.network.options = {
    latencyMs: () => 0.2 + prng.nextFloat() * 30,
    loss: () => 0.1,
  };
  const pending: Promise<unknown>[] = [];
  const names = ['n1', 'n2', 'n3', 'n4', 'n5'];
  const down = new Set<string>();
  for (let i = 0; i < 40; i++) {
    const name = names[prng.int(names.length)]!;
    const dice = prng.int(10);
    if (dice === 0 && down.size < 2 && !down.has(name)) {
      cluster.kill(name);
      down.add(name);
    } else if (dice < 3 && down.has(name)) {
      down.delete(name);
      await cluster.restart(name);
    } else if (!down.has(name)) {
      const change = release(`storm ${i}`, names[prng.int(5)]!);
      pending.push(settled(cluster.node(name).service.change(change, 1_500)));
    }
    await cluster.scheduler.advance(prng.int(400));
  }
  for (const name of down) await cluster.restart(name);
  cluster.network.options = { latencyMs: () => 0.2, loss: () => 0 };
  await cluster.settle();
  return cluster;
}

/** Ignores a KvError, because a change may fail under faults. */
async function settled(change: Promise<unknown>): Promise<void> {
  try {
    await change;
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
  }
}

describe('nodes that change metadata concurrently under faults', () => {
  for (const seed of [11, 12, 13]) {
    it(`agree on every epoch afterwards (seed ${seed})`, async () => {
      const cluster = await storm(seed);
      const [first, ...others] = cluster.living().map(({ name }) => cluster.view(name).metadata);
      expect(first?.epoch).toBeGreaterThan(15);
      for (const other of others) expect(other).toEqual(first);
      for (const { fatal, failed } of cluster.living()) expect([...fatal, ...failed]).toEqual([]);
    });
  }
});
