import { describe, expect, it } from 'vitest';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';

const HEALTH = ['HEALTHY', 'DEGRADED', 'CRITICAL'];

async function scrape(cluster: BootedCluster, name: string) {
  const { node, metrics } = cluster.at(name);
  await cluster.run(node.refreshHealth());
  const value = (metric: string): number | undefined => metrics.series(metric)[''];
  return {
    health: HEALTH[value('kv_cluster_health') ?? -1],
    ranges: {
      total: value('kv_cluster_ranges'),
      degraded: value('kv_cluster_ranges_degraded'),
      noQuorum: value('kv_cluster_ranges_without_quorum'),
      readOnly: value('kv_cluster_ranges_read_only'),
    },
    voters: { total: value('kv_cluster_voters'), alive: value('kv_cluster_voters_alive') },
    nodes: metrics.series('kv_cluster_nodes'),
    alerts: metrics.series('kv_alerts'),
  };
}

/** Scrapes n1 after checking that the metrics of all nodes together say what its status says. */
async function agreed(cluster: BootedCluster): ReturnType<typeof scrape> {
  const status = await cluster.run(cluster.at('n1').node.admin.status());
  const own = await scrape(cluster, 'n1');
  const all = await Promise.all(cluster.running().map(({ node }) => scrape(cluster, node.name)));
  expect(status).toMatchObject({ ranges: own.ranges, voters: own.voters });
  expect(HEALTH.findLast((one) => all.some(({ health }) => health === one))).toBe(status.health);
  expect(new Set(all.flatMap(({ alerts }) => Object.keys(alerts)))).toEqual(
    new Set(
      status.alerts.map(
        ({ code, severity, node }) => `${code} ${severity} ${node ? `node ${node}` : 'cluster '}`,
      ),
    ),
  );
  return own;
}

describe('the health metrics', () => {
  it('follow the status while two of three nodes die and return', async () => {
    const cluster = await ChangingCluster.of(3);
    expect(await agreed(cluster)).toMatchObject({ health: 'HEALTHY', nodes: { up: 3, down: 0 } });
    await cluster.lose('n3');
    expect(await agreed(cluster)).toMatchObject({ health: 'DEGRADED', ranges: { noQuorum: 0 } });
    await cluster.lose('n2');
    const survivor = await agreed(cluster);
    expect(survivor).toMatchObject({
      health: 'CRITICAL',
      ranges: { noQuorum: survivor.ranges.total },
      voters: { total: 3, alive: 1 },
      nodes: { up: 1, down: 2 },
    });
    expect(survivor.alerts).toEqual({
      'KV_NODE_DOWN bad node n2': 1,
      'KV_NODE_DOWN bad node n3': 1,
      'KV_NO_VOTER_MAJORITY bad cluster ': 1,
    });
    // Reads and writes fail here, so the voters' alert must not say that they work.
    const { alerts } = await cluster.run(cluster.at('n1').node.admin.status());
    const voters = alerts.find(({ code }) => code === 'KV_NO_VOTER_MAJORITY');
    expect(voters?.message).toMatch(/until a majority is up$/);
    await cluster.run(Promise.all([cluster.start('n2'), cluster.start('n3')]));
    await cluster.until(() => cluster.isSettled(3));
    expect((await agreed(cluster)).alerts).toEqual({});
  });

  it('learn from gossip that the disks of other nodes are full, and free again', async () => {
    const cluster = await BootedCluster.of(3);
    const leave = async (freeBytes: number | undefined): Promise<void> => {
      for (const name of ['n2', 'n3']) cluster.machine(name).disk.setFreeBytes(freeBytes);
      await cluster.scheduler.advance(10_000);
    };
    await leave(1_000);
    const { health, ranges } = await agreed(cluster);
    expect([health, ranges.readOnly]).toEqual(['CRITICAL', ranges.total]);
    await leave(undefined);
    expect((await agreed(cluster)).health).toBe('HEALTHY');
  });

  it('learn from gossip that the store of another node has failed', async () => {
    const cluster = await ChangingCluster.of(3);
    cluster.machine('n2').disk.failWrites(SHARD_FOLDER);
    await cluster.put('n1', 'k', 'v');
    await cluster.scheduler.advance(5_000);
    const { health, ranges } = await agreed(cluster);
    expect([health, ranges.degraded]).toEqual(['DEGRADED', ranges.total]);
  });

  it('name the data centre that each side of a partition cannot reach', async () => {
    const cluster = await BootedCluster.of(4, 1, (one) => {
      one.locationOf = (host) => ({ host, rack: 'r1', dc: host === 'n4' ? 'west' : 'east' });
    });
    cluster.isolate('n4');
    await cluster.scheduler.advance(15_000);
    for (const [name, other] of Object.entries({ n1: 'west', n4: 'east' })) {
      const { alerts, nodes: _nodes, ...rest } = await scrape(cluster, name);
      expect(alerts).toMatchObject({ [`KV_NODE_DOWN bad dc ${other}`]: 1 });
      expect(await cluster.run(cluster.at(name).node.admin.status())).toMatchObject(rest);
    }
  });

  it('do not count a node in maintenance as down', async () => {
    const cluster = await ChangingCluster.of(3);
    await cluster.change('n1', { action: 'maintain', node: 'n3' });
    await cluster.lose('n3');
    expect((await agreed(cluster)).nodes).toEqual({ up: 2, suspect: 0, down: 0, maintenance: 1 });
  });

  it('name the build and the location of the node', async () => {
    const cluster = await BootedCluster.of(1, 1, (one) => {
      one.locationOf = () => ({ dc: 'east', rack: 'r7', host: 'm4' });
    });
    const { clusterName, clusterId } = cluster.view('n1').metadata;
    const { metrics } = cluster.at('n1');
    expect(metrics.series('kv_node_info')).toEqual({
      [`${clusterName} ${clusterId} n1 east r7 m4`]: 1,
    });
    expect(Object.keys(metrics.series('kv_build_info'))).toEqual([
      expect.stringMatching(/^0\.0\.0-sim /),
    ]);
  });
});
