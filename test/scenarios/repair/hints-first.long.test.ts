import { expect, it } from 'vitest';
import { DATA_KEYS } from '../../../src/core/version/data-key.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

const KEYS = 40;
const VALUE = 'v'.repeat(10_000);

function total(cluster: BootedCluster, metric: string): number {
  return cluster.running().reduce((sum, { metrics }) => sum + metrics.value(metric), 0);
}

function recordsOf(cluster: BootedCluster, name: string): number {
  return cluster.machine(name).disk.keys(SHARD_FOLDER, DATA_KEYS).length;
}

/** Lets n3 miss writes to keys that it owns, with n1 holding the hints. */
async function afterAbsence(size: number, keys = KEYS): Promise<BootedCluster> {
  const cluster = await BootedCluster.of(size, 7);
  await cluster.execute('n1', { kind: 'get', key: 'k' });
  const tag = cluster.keyWhere(
    'n1',
    (owners) => owners.includes('n3') && owners.includes('n1') === (size === 3),
  );
  cluster.kill('n3');
  await cluster.until(() => cluster.sees('n1', 'n3') === 'down');
  for (let i = 0; i < keys; i++)
    await cluster.execute('n1', { kind: 'put', key: `{${tag}}${i}`, value: VALUE });
  return cluster;
}

async function withoutReplay(keys?: number): Promise<BootedCluster> {
  const cluster = await afterAbsence(3, keys);
  cluster.at('n1').node.hints.pause(undefined);
  return cluster;
}

it.each([
  ['an owner', 3],
  ['another node', 4],
])('repair reads nothing while slow hints from %s arrive', async (_, size) => {
  const cluster = await afterAbsence(size, 120);
  await cluster.start('n3');
  cluster.diskDelayMs = (machine, step) => (machine === 'n3' && step === 'sync' ? 900 : 0);
  const readByN2 = (): number =>
    cluster.at('n2').metrics.value('kv_node_repair_read_entries_total');
  const readBefore = readByN2();
  const startMs = cluster.scheduler.nowMs();
  await cluster.run(cluster.at('n2').node.admin.repair({ action: 'start', scope: {} }));
  await cluster.until(() => recordsOf(cluster, 'n3') === 120, 300_000);
  expect(cluster.scheduler.nowMs() - startMs).toBeGreaterThan(6_000);
  await cluster.scheduler.advance(20_000);
  expect(total(cluster, 'kv_node_repair_ranges_total')).toBeGreaterThan(0);
  expect(total(cluster, 'kv_node_repair_sent_records_total')).toBe(0);
  expect(readByN2()).toBe(readBefore);
});

it('repair does not wait for hints that are paused', async () => {
  const cluster = await withoutReplay();
  await cluster.start('n3');
  await cluster.until(() => recordsOf(cluster, 'n3') === KEYS, 20_000);
});

it('repair takes a record from another owner if the value that it fetches is corrupt', async () => {
  for (const damaged of ['n1', 'n2']) {
    const cluster = await withoutReplay(1);
    const dataKey = cluster.machine(damaged).disk.keys(SHARD_FOLDER, DATA_KEYS)[0]!;
    cluster.machine(damaged).disk.damage(SHARD_FOLDER, dataKey, (value) => value.fill(0, 500, 600));
    await cluster.start('n3');
    await cluster.until(() => recordsOf(cluster, 'n3') === 1, 12_000);
  }
});
