import { describe, expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster, text } from '../../support/cluster/booted-cluster.js';
import { addNamespace } from '../../support/redis/data-stage.js';

const KEY = utf8Encode('k');

async function fill(cluster: BootedCluster, names: readonly string[]): Promise<void> {
  for (const name of names) cluster.machine(name).disk.setFreeBytes(1_000);
  await cluster.scheduler.advance(STORE_LIMITS.diskPollMs + 1);
}

async function clear(cluster: BootedCluster, names: readonly string[]): Promise<void> {
  for (const name of names) cluster.machine(name).disk.setFreeBytes(undefined);
  await cluster.scheduler.advance(STORE_LIMITS.diskPollMs + 1);
}

/** Reads the key with the named node as coordinator. */
async function valueAt(
  cluster: BootedCluster,
  name: string,
  level: string,
): Promise<string | undefined> {
  const result = await cluster.execute(name, { kind: 'get', key: 'k', level });
  return result.kind === 'read' ? text(result) : undefined;
}

describe('a node whose disk is nearly full', () => {
  it('rejects writes, serves reads and raises an alert until space is freed', async () => {
    const cluster = await BootedCluster.of(3, 31);
    const { client } = cluster.client('c1');
    await cluster.run(client.put(KEY, utf8Encode('1'), { level: 'all' }));
    await fill(cluster, ['n2']);

    const put = await cluster.run(client.put(KEY, utf8Encode('2')));
    expect([...put.acks].sort()).toEqual(['n1', 'n3']);
    const refused = await cluster.failure(client.put(KEY, utf8Encode('3'), { level: 'all' }));
    expect(refused.code).toBe('KV_DISK_FULL');
    expect(refused.replicas).toContainEqual({
      node: 'n2',
      state: 'disk full',
      detail: expect.stringContaining('--disk-reserve') as string,
    });

    const { readiness } = cluster.at('n2').node;
    expect(readiness.notReady()).toBeUndefined();
    expect(await valueAt(cluster, 'n2', 'quorum')).toBe('3');
    const status = await cluster.run(client.status());
    expect(status.alerts).toContainEqual(
      expect.objectContaining({ code: 'KV_DISK_FULL', node: 'n2', severity: 'bad' }),
    );
    expect(status.alerts.find(({ node }) => node === 'n2')?.message).toContain('--disk-reserve');

    await clear(cluster, ['n2']);
    const again = await cluster.run(client.put(KEY, utf8Encode('4'), { level: 'all' }));
    expect(again.acks).toHaveLength(3);
    const after = await cluster.run(client.status());
    expect(after.alerts.map(({ code }) => code)).not.toContain('KV_DISK_FULL');
  });

  it.each([
    { nodes: 1, full: ['n1'], health: 'CRITICAL', isRefused: true },
    { nodes: 3, full: ['n1'], health: 'DEGRADED', isRefused: false },
    { nodes: 3, full: ['n1', 'n3'], health: 'CRITICAL', isRefused: true },
  ])(
    'makes a cluster of $nodes $health when $full are full',
    async ({ nodes, full, ...expected }) => {
      const cluster = await BootedCluster.of(nodes, 36);
      const { client } = cluster.client('c1');
      await fill(cluster, full);
      const { health, ranges } = await cluster.run(client.status());
      expect(health).toBe(expected.health);
      expect(ranges).toMatchObject({ full: ranges.total, noQuorum: 0 });
      expect(ranges.readOnly).toBe(expected.isRefused ? ranges.total : 0);
      await clear(cluster, full);
      expect((await cluster.run(client.status())).ranges.readOnly).toBe(0);
    },
  );

  it('fails a write with KV_DISK_FULL and no effect if all other disks are full too', async () => {
    const cluster = await BootedCluster.of(3, 32);
    const { client } = cluster.client('c1', { timeoutMs: 2_000 });
    await cluster.run(client.put(KEY, utf8Encode('1'), { level: 'all' }));
    await fill(cluster, ['n1', 'n2', 'n3']);
    const refused = await cluster.failure(client.put(KEY, utf8Encode('2')));
    expect(refused.code).toBe('KV_DISK_FULL');
    expect(text(await cluster.run(client.get(KEY, { level: 'all' })))).toBe('1');
    await clear(cluster, ['n1', 'n2', 'n3']);
    expect(text(await cluster.run(client.get(KEY, { level: 'all' })))).toBe('1');
  });

  it('does not block quorum reads, and gets read repairs once space is freed', async () => {
    const cluster = await BootedCluster.of(3, 33);
    const { client } = cluster.client('c1');
    await cluster.run(client.put(KEY, utf8Encode('1'), { level: 'all' }));
    await fill(cluster, ['n2']);
    await cluster.run(client.put(KEY, utf8Encode('2')));
    for (let i = 0; i < 5; i++) expect(text(await cluster.run(client.get(KEY)))).toBe('2');
    await clear(cluster, ['n2']);
    expect(text(await cluster.run(client.get(KEY, { level: 'all' })))).toBe('2');
    expect(await valueAt(cluster, 'n2', 'one')).toBe('2');
  });

  it.each([
    { what: 'is not advised to compact an empty store', sizeBytes: 1, compacts: false },
    { what: 'is advised to compact a large store', sizeBytes: 5_000, compacts: true },
  ])('$what', async ({ sizeBytes, compacts }) => {
    const cluster = await BootedCluster.of(1, 35);
    const { client } = cluster.client('c1');
    await cluster.run(client.put(KEY, new Uint8Array(sizeBytes)));
    await fill(cluster, ['n1']);
    const { alerts } = await cluster.run(client.status());
    const full = alerts.find(({ code }) => code === 'KV_DISK_FULL');
    expect(full?.hints.includes('kv compact --node n1')).toBe(compacts);
  });

  it('names the backups that hold its space, before and after it is full', async () => {
    const cluster = new BootedCluster(new Scheduler(eachTurn), 37);
    const backup = { kind: 'backup', path: '/my b', bytes: 340 * 1024 ** 2, sharedBytes: 0 };
    cluster.startOptions = { measurePinned: () => Promise.resolve({ spaces: [backup], files: 2 }) };
    await cluster.boot(1);
    const alertsAt = async (freeBytes: number) => {
      cluster.machine('n1').disk.setFreeBytes(freeBytes);
      await cluster.scheduler.advance(STORE_LIMITS.diskPollMs + 1);
      const { alerts } = await cluster.run(cluster.at('n1').node.admin.status());
      return alerts.filter(({ code }) => code.startsWith('KV_DISK'));
    };
    const naming = {
      message: expect.stringContaining('backups in /my b 340 MiB') as string,
      hints: expect.arrayContaining(["kv backup list '/my b'"]) as string[],
    };
    expect(await alertsAt(1e10)).toEqual([]);
    expect(await alertsAt(7e8)).toMatchObject([{ code: 'KV_DISK_PINNED', ...naming }]);
    expect(await alertsAt(1e8)).toMatchObject([{ code: 'KV_DISK_FULL', ...naming }]);
    const refused = await cluster.failure(cluster.client('c1').client.put(KEY, 'v'));
    expect(refused.message).toContain('delete backups on this disk (340 MiB)');
  });

  it.each([
    { what: 'its own data', reserveBytes: 0, enoughBytes: 400_000, lowBytes: 300_000 },
    { what: 'another program', reserveBytes: 1e8, enoughBytes: 2.1e8, lowBytes: 1.9e8 },
  ])('warns early when $what fills the disk, and stays healthy', async (row) => {
    const cluster = new BootedCluster(new Scheduler(eachTurn), 38);
    cluster.startOptions = { diskReserveBytes: row.reserveBytes };
    await cluster.boot(1);
    await cluster.run(cluster.client('c1').client.put(KEY, new Uint8Array(1_000_000)));
    const statusAt = async (freeBytes: number) => {
      cluster.machine('n1').disk.setFreeBytes(freeBytes);
      await cluster.scheduler.advance(STORE_LIMITS.diskPollMs + 1);
      const { alerts, health } = await cluster.run(cluster.at('n1').node.admin.status());
      return { health, alerts: alerts.filter(({ code }) => code.startsWith('KV_DISK')) };
    };
    expect(await statusAt(row.enoughBytes)).toEqual({ health: 'HEALTHY', alerts: [] });
    expect(await statusAt(row.lowBytes)).toMatchObject({
      health: 'HEALTHY',
      alerts: [{ code: 'KV_DISK_LOW', message: expect.stringContaining('add nodes') as string }],
    });
  });

  it('names the receipts of serial writes that fill the disk', async () => {
    const cluster = new BootedCluster(new Scheduler(eachTurn), 38);
    cluster.startOptions = { diskReserveBytes: 1e8 };
    await cluster.boot(1);
    await addNamespace(cluster, { name: 'ledger' });
    const { client } = cluster.client('c1');
    const add = (id: string) => client.add('balance', 1, { namespace: 'ledger', id });
    await cluster.run(Promise.all(Array.from({ length: 100 }, (_, i) => add(`payment-${i}`))));
    const alertsAt = async (freeBytes: number) => {
      cluster.machine('n1').disk.setFreeBytes(freeBytes);
      await cluster.scheduler.advance(STORE_LIMITS.diskPollMs + 1);
      const { alerts } = await cluster.run(cluster.at('n1').node.admin.status());
      return alerts.filter(({ code }) => code.startsWith('KV_DISK'));
    };
    const message = expect.stringMatching(/receipts of serial writes/) as string;
    expect(await alertsAt(1.9e8)).toMatchObject([{ code: 'KV_DISK_LOW', message }]);
    expect(await alertsAt(1e7)).toMatchObject([{ code: 'KV_DISK_FULL', message }]);
    const refused = await cluster.failure(client.put(KEY, 'v'));
    expect(refused).toMatchObject({ code: 'KV_DISK_FULL', message });
  });

  it('rejects writes from startup', async () => {
    const cluster = await BootedCluster.of(3, 34);
    const { client } = cluster.client('c1');
    cluster.kill('n2');
    // A start appends to the log. A real node deletes its ballast file to make room for that.
    cluster.machine('n2').disk.setFreeBytes(100_000);
    await cluster.start('n2');
    await cluster.scheduler.advance(10_000);
    const put = await cluster.run(client.put(KEY, utf8Encode('1')));
    expect([...put.acks].sort()).toEqual(['n1', 'n3']);
  });
});
