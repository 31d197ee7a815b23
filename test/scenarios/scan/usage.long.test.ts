import { expect, it } from 'vitest';
import type { NamespaceUsage } from '../../../src/core/views/usage-views.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { keysOf, ScanCluster } from '../../support/scan/scan-cluster.js';

const counting = (size: number): Promise<ScanCluster> =>
  ScanCluster.of(size, 1, (one) => (one.startOptions = { ...one.startOptions, countsKeys: true }));

async function usageOf(cluster: ScanCluster): Promise<readonly NamespaceUsage[] | undefined> {
  return (await cluster.run(cluster.via('n1').status())).usage?.namespaces;
}

it('the status estimates one copy of each namespace, also with a node down', async () => {
  const cluster = await counting(4);
  const other = await cluster.addNamespace({
    mode: 'lww',
    defaultLevel: 'all',
    replication: { dc1: 2 },
  });
  const keys = keysOf(310);
  await cluster.fill(keys);
  await cluster.run(cluster.via('n1').deleteMany(keys.slice(300), { level: 'all' }));
  for (const value of ['long value', 'abc'])
    await cluster.run(cluster.via('n1').put('k', value, other));
  const tombstones = { expired: 0, deletes: 10, bytes: expect.closeTo(1240, -2) as number };
  expect(await usageOf(cluster)).toEqual([
    { name: 'default', keys: 300, bytes: keys.slice(0, 300).join('').length + 300, tombstones },
    { name: other.namespace, keys: 1, bytes: 4, tombstones: { expired: 0, deletes: 0, bytes: 0 } },
  ]);
  await cluster.lose('n4');
  expect(Math.abs(((await usageOf(cluster))?.[0]?.keys ?? 0) - 300)).toBeLessThan(20);
});

it('the storage views tell expired values from deletes, and give their true share', async () => {
  const cluster = await counting(1);
  const kv = cluster.via('n1');
  await cluster.fill(keysOf(2));
  await cluster.run(kv.delete('k0'));
  for (const key of ['e0', 'e1']) await cluster.run(kv.put(key, 'x'.repeat(300), { ttlMs: 1000 }));
  await cluster.scheduler.advance(60_000);
  const tombstones = { expired: 2, deletes: 1, bytes: 378 };
  const { shards } = await cluster.run(kv.askAny((node, ms) => node.storage(ms)));
  expect(shards).toMatchObject([{ tombstoneShare: 0.75, tombstones }]);
  const { namespaces } = await cluster.run(kv.askAny((node, ms) => node.tombstones(ms)));
  expect(namespaces).toMatchObject([{ tombstones: 3, isCounted: true, ...tombstones }]);
});

it('the status warns when tombstones take a tenth of a disk', async () => {
  const cluster = await ScanCluster.of(1, 1, (one) => {
    one.startOptions = { ...one.startOptions, countsKeys: true, diskReserveBytes: 0 };
  });
  const kv = cluster.via('n1');
  const piles = async (): Promise<readonly object[]> =>
    (await cluster.run(kv.status())).alerts.filter(({ code }) => code === 'KV_TOMBSTONES_PILE_UP');
  await cluster.run(kv.deleteMany(keysOf(200).map((key) => key.padEnd(2000, '.'))));
  expect(await piles()).toEqual([]);
  cluster.machine('n1').disk.setFreeBytes(8_000_000);
  await cluster.scheduler.advance(15_000);
  const message = expect.stringMatching(/namespace default .*200 deletes.*grace/) as string;
  expect(await piles()).toMatchObject([{ node: 'n1', message }]);
});

it('a killed node knows its counts at once, also after it has rebuilt its index', async () => {
  const cluster = await ScanCluster.of(1, 1, (one) => {
    one.startOptions = { ...one.startOptions, countsKeys: true };
  });
  await cluster.fill(keysOf(50));
  const usage = await usageOf(cluster);
  expect(usage).toMatchObject([{ keys: 50 }]);
  cluster.startOptions = { ...cluster.startOptions, countsKeys: false };
  for (const losesIndex of [false, true]) {
    cluster.kill('n1');
    if (losesIndex) cluster.machine('n1').disk.loseFolder(SHARD_FOLDER);
    await cluster.start('n1');
    expect(await usageOf(cluster)).toEqual(usage);
  }
});

it('a node counts old data exactly, although keys change while it counts', async () => {
  const cluster = await ScanCluster.of(1, 1);
  const keys = keysOf(1_100);
  await cluster.fill(keys);
  cluster.kill('n1');
  cluster.startOptions = { ...cluster.startOptions, countsKeys: true };
  cluster.diskDelayMs = (_machine, step) => (step === 'read' ? 3 : 1);
  await cluster.start('n1');
  expect(await usageOf(cluster)).toBeUndefined();
  const kv = cluster.via('n1');
  const deletes: Promise<unknown>[] = [];
  for (let i = 0; i < 300; i++) {
    deletes.push(kv.delete(`k${i}`));
    await cluster.scheduler.advance(2);
  }
  await cluster.run(Promise.all(deletes));
  await cluster.scheduler.advance(2_000);
  const { metrics } = cluster.at('n1');
  expect(metrics.value('kv_namespace_keys', { namespace: 'default' })).toBe(800);
  expect(metrics.value('kv_namespace_bytes', { namespace: 'default' })).toBe(4_100);
  expect(Object.values(metrics.series('kv_namespace_tombstones'))).toEqual([0, 300]);
});
