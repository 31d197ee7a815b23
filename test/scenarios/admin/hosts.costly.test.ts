import { describe, expect, it } from 'vitest';
import { ChangingCluster, KEYS, MOVE_MS } from '../../support/cluster/changing-cluster.js';

const NOW = { commit: true } as const;

/** Two nodes on each machine: n1 and n2 on m1, and so on. */
function hostOf(name: string): string {
  return `m${Math.ceil(Number(name.slice(1)) / 2)}`;
}

async function boot(machines: number): Promise<ChangingCluster> {
  return await ChangingCluster.of(2 * machines, 1, (one) => {
    one.locationOf = (name) => ({ host: hostOf(name), rack: 'rack1', dc: 'dc1' });
  });
}

async function expectSpread(cluster: ChangingCluster, plans: readonly string[]): Promise<void> {
  await cluster.planEnds();
  const { ended = [] } = cluster.view('n1').metadata;
  expect(ended.map(({ changes }) => changes.join(', '))).toEqual(plans);
  await cluster.until(() => cluster.isInPlace(), MOVE_MS);
  for (const key of KEYS) expect(new Set(cluster.replicas('n1', key).map(hostOf)).size).toBe(3);
}

describe('the nodes of one machine', () => {
  it('join in one plan and leave in one plan', async () => {
    const cluster = await boot(3);
    for (const name of ['n7', 'n8']) await cluster.join(name);
    await cluster.change('n1', { action: 'commit' });
    await expectSpread(cluster, ['n7 joins, n8 joins']);
    await cluster.change('n1', { action: 'leave', host: 'm2' }, NOW);
    await expectSpread(cluster, ['n7 joins, n8 joins', 'n3 leaves, n4 leaves']);
  });

  it('are removed in one plan, but only if all are dead', async () => {
    const cluster = await boot(4);
    const change = { action: 'remove', host: 'm4' } as const;
    await cluster.lose('n7');
    expect(await cluster.refusal('n1', change, NOW)).toMatch('n8 is alive');
    expect(cluster.view('n1').metadata.staged).toBeUndefined();
    await cluster.lose('n8');
    // As after a request that failed halfway.
    await cluster.change('n1', { action: 'remove', node: 'n7' });
    await cluster.change('n1', change, NOW);
    await expectSpread(cluster, ['n7 is removed, n8 is removed']);
  });

  it('do not enter maintenance at the same moment as those of another', async () => {
    const cluster = await boot(3);
    const how = { checks: 'strict', commit: false, dryRun: false } as const;
    const both = ['n1', 'n3'].map((node) =>
      cluster
        .at(node)
        .node.admin.topology.change({ change: { action: 'maintain', node }, ...how }, 5_000),
    );
    const ends = await cluster.run(Promise.allSettled(both));
    expect(ends.map(({ status }) => status).toSorted()).toEqual(['fulfilled', 'rejected']);
  });

  it('count together for maintenance', async () => {
    // With two machines, one of them has two replicas of each range.
    const cluster = await boot(2);
    await cluster.change('n1', { action: 'maintain', node: 'n3' }, { dryRun: true });
    expect(await cluster.refusal('n1', { action: 'maintain', host: 'm2' })).toMatch(
      /^without n3 n4, \d+ ranges of namespace default would have no quorum/,
    );
    await cluster.change('n1', { action: 'maintain', host: 'm2' }, { checks: 'skip' });
    expect(cluster.view('n1').metadata.maintenance).toHaveLength(2);
    await cluster.change('n1', { action: 'serve', host: 'm2' });
    expect(cluster.view('n1').metadata.maintenance).toBeUndefined();
  });

  it('leave with a warning if replicas would then share a machine', async () => {
    const cluster = await boot(3);
    const how = { ...NOW, dryRun: true };
    const { preview } = await cluster.change('n1', { action: 'leave', host: 'm3' }, how);
    const warning = preview?.checks.find(({ passed }) => !passed);
    expect(warning?.message).toMatch('several replicas on one host');
    expect(await cluster.refusal('n1', { action: 'leave', host: 'm9' }, how)).toBe(
      'no node runs on a host named "m9"',
    );
  });
});
