import { expect, it } from 'vitest';
import type { TopologyChange } from '../../../src/core/rebalance/topology-views.js';
import { ChangingCluster, KEYS, MOVE_MS } from '../../support/cluster/changing-cluster.js';

const commit = { commit: true };

/** Three racks: n1 and n4, n2 and n5, n3 and n6. */
async function withoutN2(): Promise<ChangingCluster> {
  const cluster = await ChangingCluster.of(6, 1, (one) => {
    one.locationOf = (host) => ({ host, rack: `r${Number(host.slice(1)) % 3}`, dc: 'dc1' });
  });
  await cluster.lose('n2');
  return cluster;
}

it.each<TopologyChange>([{ action: 'leave', node: 'n4' }, { action: 'commit' }])(
  'finishes a plan ($action) beside a down node, which catches up when it returns',
  async (change) => {
    const cluster = await withoutN2();
    if (change.action === 'commit') await cluster.join('n8');
    for (const key of KEYS) await cluster.put('n4', key, 'new');
    const { preview } = await cluster.change('n1', change, { dryRun: true, ...commit });
    expect(preview?.checks).toContainEqual({
      name: 'up',
      passed: true,
      message: 'n2 is not up, which does not endanger the plan',
    });
    await cluster.change('n1', change, commit);
    await cluster.stepped('n1', 'write-both');
    for (const key of KEYS) await cluster.put('n4', `${key}+`, 'new');
    await cluster.planEnds();
    await cluster.start('n2');
    await cluster.until(() => cluster.epoch('n2') === cluster.epoch('n1'));
    await cluster.scheduler.advance(MOVE_MS);
    expect(cluster.isInPlace(KEYS.flatMap((key) => [key, `${key}+`]))).toBe(true);
    for (const key of KEYS) expect(await cluster.get('n2', key, 'one')).toBe('new');
  },
);

it('says whether the down node is a receiver, part of a quorum or a source', async () => {
  const cluster = await withoutN2();
  const receiver = await cluster.refusal('n1', { action: 'leave', node: 'n5' }, commit);
  expect(receiver).toContain('n2 is not up, and would receive data');
  expect(receiver).not.toContain('--forget');
  const fewer = { action: 'replicate', namespace: 'default', replication: { dc1: 2 } } as const;
  expect(await cluster.refusal('n1', fewer, commit)).toContain('would have no quorum');
  await cluster.lose('n3');
  expect(await cluster.refusal('n1', { action: 'remove', node: 'n3' }, commit)).toContain(
    'n2 is not up, and some moving ranges have no other complete source',
  );
});
