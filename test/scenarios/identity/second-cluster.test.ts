import { describe, expect, it } from 'vitest';
import { NEW_CLUSTER_SETTINGS } from '../../../src/core/settings.js';
import type { AlertView } from '../../../src/core/views/status-views.js';
import { readIdentity } from '../../../src/node/identity/identity-file.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import type { SimCluster } from '../../../src/sim/sim-cluster.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';

async function mismatches(cluster: SimCluster, name: string): Promise<readonly AlertView[]> {
  const { alerts } = await cluster.scheduler.settle(cluster.at(name).node.admin.status(), 5_000);
  return alerts.filter(({ code }) => code === 'KV_CLUSTER_MISMATCH');
}

const INIT = { kind: 'init', clusterName: 'sim', settings: NEW_CLUSTER_SETTINGS } as const;
const MISMATCH = { code: 'KV_CLUSTER_MISMATCH' };
const PUT = { kind: 'put', key: 'k', value: 'v' } as const;

function joining(cluster: BootedCluster, seed: string) {
  const clusterId = cluster.at(seed).node.clusterId();
  return { kind: 'join', clusterId, seeds: [peerAddressOf(seed)] } as const;
}

/** Stops nodes of a cluster with data, and gives n1 an empty disk. */
async function afterLoss(stopped: readonly string[]): Promise<BootedCluster> {
  const cluster = await BootedCluster.of(3, 1, withLittleUpkeep);
  await cluster.execute('n1', { ...PUT, level: 'all' });
  for (const name of stopped) cluster.kill(name);
  cluster.addMachine('n1', new MemoryDisk());
  await cluster.scheduler.advance(30_000);
  cluster.startOptions = { ...cluster.startOptions, listensFirst: true };
  return cluster;
}

describe('a member that was started with --init on an empty directory', () => {
  it('creates no cluster while its peers call it, and names the way on', async () => {
    const cluster = await afterLoss(['n1']);
    const refusal = await cluster.failure(cluster.launch('n1', INIT).up());
    expect(refusal).toMatchObject(MISMATCH);
    expect(refusal.hints).toEqual(['kv node replace n1 --with n1 --dry-run']);
    expect(await cluster.execute('n2', { kind: 'get', key: 'k' })).toMatchObject({ found: true });
    expect(await readIdentity(cluster.machine('n1').disk)).toBeUndefined();
  });

  it('stops for good when its peers return, although their --join leads to it', async () => {
    const cluster = await afterLoss(['n1', 'n2', 'n3']);
    const rival = await cluster.start('n1', INIT);
    await cluster.execute('n1', { ...PUT, value: 'lost' });
    const intent = joining(cluster, 'n1');
    for (const name of ['n2', 'n3']) await cluster.start(name, intent);
    expect(rival.ended()).toMatchObject(MISMATCH);
    expect(await cluster.heldBy('n2', 'k')).toBe('v');

    for (const name of ['n2', 'n3']) cluster.kill(name);
    expect(await cluster.failure(cluster.launch('n1', INIT).up())).toMatchObject(MISMATCH);
    cluster.startOptions = { trust: ['init'] };
    await cluster.start('n1', INIT);
    expect(await cluster.heldBy('n1', 'k')).toBe('lost');
  });

  it('does not stop the original when that returns, even if the original is alone', async () => {
    const cluster = await BootedCluster.of(1, 1, withLittleUpkeep);
    await cluster.execute('n1', PUT);
    const { disk } = cluster.machine('n1');
    cluster.kill('n1');
    await cluster.scheduler.advance(1_000);
    cluster.addMachine('n1', new MemoryDisk());
    await cluster.start('n1', INIT);
    await cluster.start('n2', joining(cluster, 'n1'));
    cluster.kill('n1');
    cluster.addMachine('n1', disk);
    await cluster.start('n1');
    await cluster.scheduler.advance(10_000);
    expect(await mismatches(cluster, 'n1')).toHaveLength(1);
    expect(await cluster.heldBy('n1', 'k')).toBe('v');
  });

  it('is not stopped by a stray node of the former cluster once it has peers', async () => {
    const cluster = await afterLoss(['n1', 'n2', 'n3']);
    await cluster.start('n1', INIT);
    await cluster.start('n4', joining(cluster, 'n1'));
    await cluster.start('n2');
    await cluster.scheduler.advance(10_000);
    expect(await mismatches(cluster, 'n1')).toHaveLength(1);
  });

  it('with --trust init raises an alert with both ids in both clusters until it stops', async () => {
    const cluster = await BootedCluster.of(3);
    const first = cluster.at('n1').node.clusterId();
    cluster.kill('n1');
    cluster.addMachine('n1', new MemoryDisk());
    cluster.startOptions = { listensFirst: true, trust: ['init'] };
    await cluster.start('n1', INIT);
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
