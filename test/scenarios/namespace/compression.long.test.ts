import { expect, it } from 'vitest';
import { NAMESPACE_MODES } from '../../../src/core/metadata/cluster-metadata.js';
import { changeFromMessage, changeToMessage } from '../../../src/rpc/wire/namespace-message.js';
import type { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { addNamespace, BackupDir, loggedCluster } from '../../support/restore/backup-dir.js';
import { restore } from '../../support/restore/run-restore.js';

const ALTER = { action: 'alter', defaultTtlMs: undefined, defaultLevel: undefined } as const;
const KEYS = Array.from({ length: 12 }, (_, i) => `k${i}`);
const documentOf = (key: string): string => `document ${key}`.padEnd(3_000);

function alter(cluster: BootedCluster, name: string, compression?: 'snappy' | 'none') {
  const received = changeFromMessage(changeToMessage({ ...ALTER, name, compression }));
  return cluster.at('n1').node.admin.namespaces.change(received, 5_000);
}

async function fill(cluster: BootedCluster, namespace: string): Promise<void> {
  const entries = KEYS.map((key) => [key, documentOf(key)] as const);
  await cluster.run(cluster.client('writer').client.putMany(entries, { namespace }));
  await cluster.scheduler.advance(1_000);
}

async function expectDocuments(cluster: BootedCluster, options: object): Promise<void> {
  const reads = await cluster.run(cluster.client('reader').client.getMany(KEYS, options));
  expect(reads.map(({ values }) => values[0]?.text())).toEqual(KEYS.map(documentOf));
}

async function compact(cluster: BootedCluster): Promise<void> {
  const job = (action: 'start' | 'status') =>
    cluster.at('n1').node.admin.upkeep.job({ kind: 'compact', action, range: undefined });
  job('start');
  await cluster.until(() => job('status').state === 'done');
}

const ratioOf = (cluster: BootedCluster, node = 'n1'): number =>
  cluster.at(node).metrics.value('kv_store_compression_ratio');

it.each(NAMESPACE_MODES)('compaction and a restore follow the option in %s mode', async (mode) => {
  const origin = await loggedCluster(1);
  await addNamespace(origin, 'app', { mode });
  await fill(origin, 'app');
  await origin.run(alter(origin, 'app', 'snappy'));
  await origin.run(alter(origin, 'app'));
  origin.kill('n1');
  await origin.start('n1');
  await compact(origin);
  expect(ratioOf(origin)).toBeLessThan(0.2);
  expect(origin.at('n1').node.admin.describe().formats).toMatchObject({ data: 3 });
  const backups = new BackupDir(origin);
  backups.take();
  const target = await loggedCluster(1, { seed: 2 });
  await restore(target, { source: await backups.open() });
  expect(ratioOf(target)).toBeLessThan(0.2);
  await target.run(alter(target, 'app', 'none'));
  await compact(target);
  expect(ratioOf(target)).toBe(1);
  await expectDocuments(target, { namespace: 'app' });
});

it('replicas with different forms compare equal, and stand in for a damaged backup', async () => {
  const cluster = await loggedCluster(3);
  await fill(cluster, 'default');
  await cluster.run(alter(cluster, 'default', 'snappy'));
  await compact(cluster);
  expect(ratioOf(cluster)).toBeLessThan(ratioOf(cluster, 'n2') / 2);
  await expectDocuments(cluster, { level: 'all' });
  for (const { metrics } of cluster.running())
    expect(metrics.value('kv_read_repairs_total')).toBe(0);
  const backups = new BackupDir(cluster);
  backups.take();
  backups.damage('n1', 'document k3');
  const target = await loggedCluster(1, { seed: 2 });
  await restore(target, { source: await backups.open() });
  await expectDocuments(target, {});
  expect(ratioOf(target)).toBeLessThan(0.2);
});

it('other namespaces stay uncompressed', async () => {
  const cluster = await loggedCluster(1);
  await addNamespace(cluster, 'app', { compression: 'snappy' });
  await fill(cluster, 'default');
  expect(ratioOf(cluster)).toBe(1);
});
