import { assert, describe, expect, it } from 'vitest';
import { NAMESPACE_MODES } from '../../../src/core/metadata/cluster-metadata.js';
import { namespaceNamed } from '../../../src/core/metadata/namespaces.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { FeedCluster, SHOP } from '../../support/feed/feed-cluster.js';
import { nowOf } from '../../support/restore/backup-dir.js';
import { collect } from '../../support/scan/scan-cluster.js';

const KEYS = Array.from({ length: 40 }, (_, i) => `k${i}`).sort();

/** Sends one batch of a restore to n1, which passes it to the replicas as runs. */
function load(cluster: FeedCluster): Promise<void> {
  const { clusterId, namespaces } = cluster.view('n1').metadata;
  const namespaceId = namespaceNamed(namespaces, 'shop').id;
  const version = { ms: nowOf(cluster), logical: 0, writerHi: 1, writerLo: 0 };
  const records = KEYS.map(utf8Encode).map((key) => ({ key, value: key, sibling: 0 }));
  const batch = { clusterId, namespaceId, version, records };
  return cluster.run(cluster.at('n1').node.restore.load(batch, 18_000));
}

describe('the keys of a restore', () => {
  it.each(NAMESPACE_MODES)('reach a consumer, also without one node, in %s mode', async (mode) => {
    const cluster = await FeedCluster.withFeed(4, { mode });
    const cursor = await cluster.mark();
    const live = await cluster.follow();
    await load(cluster);
    await cluster.scheduler.advance(500);
    await live.stop();
    expect(live.changes.map((one) => one.text() ?? '').sort()).toEqual(KEYS);
    await cluster.lose('n1');
    expect((await cluster.read({ cursor })).keys).toEqual(KEYS);
  });

  it.each(['prepare', 'write-both', 'read-new'])(
    'reach a consumer if their only replica is leaving, in step %s',
    async (step) => {
      const cluster = await FeedCluster.withFeed(2, { replication: { dc1: 1 } });
      const cursor = await cluster.mark();
      await cluster.change('n1', { action: 'leave', node: 'n2' }, { checks: 'skip', commit: true });
      const plan = cluster.view('n1').metadata.plan?.id;
      assert(plan !== undefined);
      await cluster.stepped('n1', step);
      await cluster.change('n1', { action: 'pause', plan });
      await load(cluster);
      await cluster.change('n1', { action: 'resume', plan });
      await cluster.planEnds();
      const feed = cluster.via('n1').changes({ cursor, follow: false, ...SHOP });
      const changes = await cluster.run(collect(feed));
      expect(changes.map((one) => one.keyText()).sort()).toEqual(KEYS);
    },
  );
});
