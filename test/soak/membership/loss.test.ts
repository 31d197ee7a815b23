import { expect, it } from 'vitest';
import { GossipCluster } from '../../support/membership/gossip-cluster.js';

it('100 nodes with 5 % message loss mark no live node down in three minutes, and a dead one within 10 s', async () => {
  const cluster = await GossipCluster.started(100, 3);
  cluster.network.options = {
    latencyMs: () => 1 + cluster.random.nextFloat() * 20,
    loss: () => 0.05,
  };
  await cluster.scheduler.advance(180_000);
  expect(cluster.eventsWith('down')).toEqual([]);
  cluster.kill('n42');
  await cluster.until(() => cluster.allSee('down', ['n42']), 10_000);
});
