import { describe, expect, it } from 'vitest';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster, text } from '../../support/cluster/booted-cluster.js';

/** Boots a cluster with one acknowledged write. */
async function withData(size = 3): Promise<BootedCluster> {
  const cluster = await BootedCluster.of(size);
  const { client } = cluster.client('c1');
  await cluster.run(client.put(utf8Encode('k'), utf8Encode('v'), { level: 'all' }));
  return cluster;
}

describe("a copy of a node's data directory", () => {
  async function expectOnlyCopyRefused(cluster: BootedCluster): Promise<void> {
    const original = cluster.at('n3');
    for (let i = 0; i < 3; i++)
      expect((await cluster.startRefused('n3-copy')).code).toMatch(/^KV_(CLONE|ROLLED_BACK)$/);
    cluster.network.healAll();
    await cluster.scheduler.advance(8_000);
    expect(original.ended()).toBeUndefined();
    for (const name of ['n1', 'n2', 'n3'])
      await cluster.execute(name, { kind: 'put', key: 'k', value: name, level: 'all' });
  }

  async function copyStopped(cluster: BootedCluster): Promise<void> {
    cluster.kill('n3');
    cluster.addMachine('n3-copy', cluster.machine('n3').disk.copy());
    await cluster.start('n3');
    await cluster.scheduler.advance(2_000);
  }

  it('is the only one refused if it starts after the original', async () => {
    const cluster = await withData();
    await copyStopped(cluster);
    await expectOnlyCopyRefused(cluster);
  });

  it('does not turn a peer that meets it first against the original', async () => {
    const cluster = await withData();
    cluster.network.cut('n2', 'n3');
    cluster.network.cut('n3', 'n2');
    await copyStopped(cluster);
    await expectOnlyCopyRefused(cluster);
  });

  it.each([
    { unreachable: ['n3'], accepts: false },
    { unreachable: ['n3'], accepts: true },
    { unreachable: ['n1', 'n2'], accepts: false },
  ])(
    'of a running node is refused although it is current: %j',
    async ({ unreachable, accepts }) => {
      const cluster = await withData();
      cluster.addMachine('n3-copy', cluster.machine('n3').disk.copy());
      for (const name of unreachable) cluster.network.cut('n3-copy', name);
      if (accepts) cluster.acceptingRollback.add('n3-copy');
      await expectOnlyCopyRefused(cluster);
    },
  );
});

describe('an old disk image', () => {
  it('is refused by peers that saw a newer state, and never serves data', async () => {
    const cluster = await withData();
    const image = cluster.machine('n3').disk.copy();
    cluster.kill('n3');
    await cluster.start('n3');
    await cluster.until(() => cluster.sees('n1', 'n3') === 'up');
    cluster.kill('n3');
    await cluster.start('n3');
    await cluster.until(() => cluster.sees('n1', 'n3') === 'up');
    const { client } = cluster.client('c2');
    await cluster.run(client.put(utf8Encode('k'), utf8Encode('new'), { level: 'all' }));
    cluster.kill('n3');

    cluster.addMachine('n3', image);
    const end = await cluster.startRefused('n3');
    expect(end.code).toBe('KV_ROLLED_BACK');
    expect(text(await cluster.run(client.get(utf8Encode('k'))))).toBe('new');
  });
});

describe('a node that was removed from the cluster', () => {
  it('exits and cannot restart with the same identity', async () => {
    const cluster = await withData(4);
    const n4 = cluster.at('n4');
    await cluster.remove('n1', 'n4');
    await cluster.until(() => n4.ended() !== undefined);
    expect(cluster.reasonOf(n4).code).toBe('KV_IDENTITY_REMOVED');

    const again = await cluster.startRefused('n4');
    expect(again.code).toBe('KV_IDENTITY_REMOVED');
  });

  it('stays refused among peers that do not know of the removal', async () => {
    const cluster = await withData(4);
    cluster.kill('n4');
    await cluster.remove('n1', 'n4');
    await cluster.scheduler.advance(1_000);
    await cluster.startRefused('n4');
    cluster.isolate('n4');
    cluster.acceptingRollback.add('n4');
    expect((await cluster.startRefused('n4')).code).toBe('KV_IDENTITY_REMOVED');
  });

  it('while it was down is refused when it returns', async () => {
    const cluster = await withData(4);
    cluster.kill('n4');
    await cluster.remove('n1', 'n4');
    const end = await cluster.startRefused('n4');
    expect(end.code).toBe('KV_IDENTITY_REMOVED');
    for (const { node } of cluster.running()) {
      const n4 = node.admin.describe().nodes.find((one) => one.name === 'n4');
      expect(n4?.membership).toBe('removed');
    }
  });
});
