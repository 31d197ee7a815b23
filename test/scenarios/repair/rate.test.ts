import { expect, it } from 'vitest';
import { PACE } from '../../../src/core/pace-limits.js';
import { DATA_KEYS } from '../../../src/core/version/data-key.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { favourClients } from '../../support/cluster/favour.js';
import { faultyLinks, loseHints } from '../../support/cluster/link-faults.js';

const SLOW_MS = 1_200;

/** Returns the lowest repair rate limit of any node. */
function rateOf(cluster: BootedCluster): number {
  const name = 'kv_node_repair_bytes_per_second';
  return Math.min(...cluster.running().map(({ metrics }) => metrics.value(name)));
}

function recordsOf(cluster: BootedCluster, name: string): number {
  return cluster.machine(name).disk.keys(SHARD_FOLDER, DATA_KEYS).length;
}

it('repair slows down but completes for a node that favours its clients on a slow disk', async () => {
  const cluster = await BootedCluster.of(3, 41, faultyLinks(loseHints));
  await favourClients(cluster);
  cluster.kill('n3');
  for (let i = 0; i < 60; i++)
    await cluster.execute('n1', { kind: 'put', key: `k${i}`, value: 'v' });
  await cluster.start('n3');
  expect(rateOf(cluster)).toBe(PACE.repair.max);
  cluster.diskDelayMs = (machine, step) => (machine === 'n3' && step === 'sync' ? SLOW_MS : 0);
  const isRepaired = (): boolean => recordsOf(cluster, 'n3') === 60;
  for (let reads = 0; reads < 6_000 && !isRepaired(); reads++) {
    await cluster.execute('n3', { kind: 'get', key: 'other', level: 'one' });
    await cluster.scheduler.advance(20);
  }
  expect(isRepaired()).toBe(true);
  expect(rateOf(cluster)).toBeLessThan(PACE.repair.max);
  expect(cluster.find('n3')?.metrics.series('kv_background_share')['repair']).toBeLessThan(0.5);
});
