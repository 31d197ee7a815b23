import { describe, expect, it } from 'vitest';
import { DEFAULT_SETTINGS } from '../../../src/core/settings.js';
import type { AlertView } from '../../../src/core/views/status-views.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import type { SimCluster } from '../../../src/sim/sim-cluster.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

async function mismatches(cluster: SimCluster, name: string): Promise<readonly AlertView[]> {
  const { alerts } = await cluster.scheduler.settle(cluster.at(name).node.admin.status(), 5_000);
  return alerts.filter(({ code }) => code === 'KV_CLUSTER_MISMATCH');
}

describe('a member that was started with --init on an empty directory', () => {
  it('raises an alert with both ids in both clusters until it stops', async () => {
    const cluster = await BootedCluster.of(3);
    const first = cluster.at('n1').node.clusterId();
    cluster.kill('n1');
    cluster.addMachine('n1', new MemoryDisk());
    await cluster.start('n1', { kind: 'init', clusterName: 'sim', settings: DEFAULT_SETTINGS });
    const second = cluster.at('n1').node.clusterId();
    await cluster.scheduler.advance(5_000);

    const [seen, ...more] = await mismatches(cluster, 'n2');
    expect(more).toEqual([]);
    expect(seen).toMatchObject({ severity: 'bad', node: 'n1' });
    expect(seen?.message).toContain(`belongs to cluster ${second}, not to sim (${first})`);
    const [calls] = await mismatches(cluster, 'n1');
    expect(calls?.message).toContain(
      `n2 and n3 of cluster ${first} treat this node as a member, but it belongs to sim (${second})`,
    );
    const reported = cluster
      .at('n2')
      .node.events.after(0)
      .filter(({ message }) => message.includes(second));
    expect(reported.length).toBe(1);

    cluster.kill('n1');
    await cluster.scheduler.advance(20_000);
    expect(await mismatches(cluster, 'n2')).toEqual([]);
  });
});
