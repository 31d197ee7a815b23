import { describe, expect, it } from 'vitest';
import { FACT } from '../../../src/node/membership/fact-names.js';
import { GossipCluster } from '../../support/membership/gossip-cluster.js';

describe('an update', () => {
  it('reaches all 30 nodes within 6 rounds despite 5 % message loss', async () => {
    const cluster = await GossipCluster.started(30, 6);
    cluster.network.options = { latencyMs: () => 5, loss: () => 0.05 };
    for (let epoch = 100; epoch < 110; epoch++) {
      cluster.node('n7').membership.setFact(FACT.epoch, String(epoch));
      const received = (): boolean =>
        cluster.others('n7').every((node) => node.epochsSeen.includes(epoch));
      await cluster.until(received, 6_000);
    }
  });

  it('from an unknown node is not stored but reveals a newer epoch', async () => {
    const cluster = await GossipCluster.started(3);
    const foreign = new GossipCluster(9, 1);
    cluster.start('n9', { metadata: { ...foreign.metadata(), epoch: 12 } });
    await cluster.until(() => cluster.node('n1').epochsSeen.includes(12), 5_000);
    expect(cluster.node('n1').membership.peerLiveness()).toHaveLength(3);
    for (const node of cluster.others('n9'))
      node.membership.setMembers({ ...foreign.metadata(), epoch: 12 });
    await cluster.until(() => cluster.sees('n1', 'n9') === 'up', 3_000);
  });
});
