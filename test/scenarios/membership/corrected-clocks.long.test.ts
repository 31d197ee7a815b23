import { describe, expect, it } from 'vitest';
import { renderStatus } from '../../../src/cli/cluster/render-status.js';
import type { KvClient } from '../../../src/client/client.js';
import { NAMESPACE_MODES } from '../../../src/core/metadata/cluster-metadata.js';
import { PLAIN_OPTIONS } from '../../support/cli/plain-options.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import type { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import { addNamespace, BackupDir, loggedCluster, nowOf } from '../../support/restore/backup-dir.js';
import { restore } from '../../support/restore/run-restore.js';

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;
const ALL = ['n1', 'n2', 'n3'];
const SERIAL = { namespace: 'serial' };

async function withModes(
  size = 3,
  graceMs = 0,
): Promise<{ cluster: ChangingCluster; client: KvClient }> {
  const cluster = await loggedCluster(size, { graceMs });
  for (const mode of NAMESPACE_MODES) await addNamespace(cluster, mode, { mode });
  return { cluster, client: cluster.client('c1').client };
}

/** Steps clocks, and lets the nodes compare them. */
async function step(cluster: BootedCluster, byMs: number, names = ALL): Promise<void> {
  for (const name of names) cluster.stepClock(name, byMs);
  await cluster.scheduler.advance(3_000);
}

async function crashAll(cluster: BootedCluster): Promise<void> {
  for (const name of ALL) cluster.kill(name);
  for (const name of ALL) cluster.launch(name);
  await cluster.until(() => cluster.isSettled(3));
}

/** Replaces a key in every mode, or deletes it. */
async function write(
  client: KvClient,
  key: string,
  { value, ttlMs }: { value?: string; ttlMs?: number },
): Promise<void> {
  for (const namespace of NAMESPACE_MODES) {
    const context =
      namespace === 'siblings' ? (await client.get(key, { namespace })).context : undefined;
    if (value === undefined) await client.delete(key, { namespace, context });
    else await client.put(key, value, { namespace, context, ttlMs });
  }
}

/** Returns the distinct values that a key has in the three modes, by a read and by a scan. */
async function read(client: KvClient, key: string): Promise<string> {
  const seen = new Set<string>();
  for (const namespace of NAMESPACE_MODES) {
    const { values } = await client.get(key, { namespace });
    seen.add(values.map((one) => one.text()).join());
    let scanned = '';
    for await (const entry of client.scan({ namespace, prefix: key })) scanned += entry.text();
    seen.add(scanned);
  }
  return [...seen].join('|');
}

describe('after wrong clocks are corrected', () => {
  it.each([
    { byMs: HOUR_MS, names: ALL, crashes: false },
    { byMs: YEAR_MS, names: ALL, crashes: true },
    { byMs: YEAR_MS, names: ['n1', 'n2'], crashes: false },
    { byMs: -YEAR_MS, names: ALL, crashes: true },
    { byMs: 20_000, names: ALL, crashes: false },
  ])('every key is writable in every mode: %j', async ({ byMs, names, crashes }) => {
    const { cluster } = await withModes();
    const { client, process } = cluster.client('wrong');
    await cluster.run(write(client, 'brief', { value: 'old', ttlMs: 1_000 }));
    process.jumpClock(byMs);
    await step(cluster, byMs, names);
    if (crashes) await crashAll(cluster);
    await cluster.run(read(client, 'brief'));
    await cluster.run(write(client, 'put', { value: 'old' }));
    await cluster.run(write(client, 'deleted', {}));
    process.jumpClock(-byMs);
    await step(cluster, -byMs, names);
    if (crashes) await crashAll(cluster);
    for (const key of ['new', 'brief', 'put', 'deleted'])
      for (const [value, writer] of [cluster.client(key).client, client].entries()) {
        await cluster.run(write(writer, key, { value: `${value}`, ttlMs: 5_000 }));
        expect(await cluster.run(read(client, key))).toBe(`${value}`);
      }
    await cluster.scheduler.advance(15_000);
    expect(await cluster.run(read(client, 'put'))).toBe('');
  });

  it.each([9_000, HOUR_MS])(
    'expired values stay expired, and new ones live: %d ms',
    async (byMs) => {
      const { cluster, client } = await withModes();
      await cluster.run(write(client, 'old', { value: 'v', ttlMs: 500 }));
      await cluster.scheduler.advance(1_000);
      expect(await cluster.run(read(client, 'old'))).toBe('');
      await step(cluster, -byMs);
      await crashAll(cluster);
      // The clock restarts at its ceiling, which with the step may briefly exceed the skew bound.
      await cluster.scheduler.advance(2_000);
      await cluster.run(write(client, 'new', { value: 'v', ttlMs: 500 }));
      expect(await cluster.run(read(client, 'new'))).toBe('v');
      expect(await cluster.run(read(client, 'old'))).toBe('');
    },
  );

  it('purge watermarks of the wrong time hide nothing, and purging and request ids work', async () => {
    const { cluster, client } = await withModes(3, 16_000);
    await cluster.run(write(client, 'k', { value: 'old' }));
    await step(cluster, YEAR_MS);
    await cluster.scheduler.advance(20_000);
    await step(cluster, -YEAR_MS);
    await cluster.run(write(client, 'k', { value: 'new', ttlMs: HOUR_MS }));
    await cluster.run(client.delete('gone'));
    await cluster.run(client.add('sum', 1, { id: 'once', ...SERIAL }));
    await cluster.scheduler.advance(100_000);
    expect(await cluster.run(read(client, 'k'))).toBe('new');
    expect((await cluster.run(client.get('gone'))).version).toBeUndefined();
    await cluster.run(client.add('sum', 1, { id: 'once', ...SERIAL }));
    expect((await cluster.run(client.get('sum', SERIAL))).text()).toBe('1');
  });

  it('a node that was down throughout learns the lead, which ends by itself', async () => {
    const { cluster, client } = await withModes();
    cluster.kill('n3');
    await step(cluster, 40_000);
    await cluster.run(write(client, 'k', { value: 'v' }));
    await step(cluster, -40_000);
    const { metrics } = await cluster.start('n3');
    expect(metrics.value('kv_node_version_lead_seconds')).toBeGreaterThan(30);
    const status = async (): Promise<string> =>
      renderStatus(await cluster.run(cluster.at('n1').node.admin.status()), PLAIN_OPTIONS);
    expect(await status()).toContain('clocks were set back');
    await cluster.scheduler.advance(80_000);
    expect(await status()).not.toContain('clocks were set back');
    const { version } = await cluster.execute('n3', { kind: 'put', key: 'k' });
    expect(version?.ms).toBeLessThanOrEqual(nowOf(cluster));
  });

  it('repairs and scrubs keep their schedule', async () => {
    const cluster = await BootedCluster.of(3, 1, (one) => {
      one.startOptions = { vnodes: 2, repairCycleMs: 10_000, scrubCycleMs: 10_000 };
    });
    await cluster.execute('n1', { kind: 'put', key: 'k' });
    const { metrics } = cluster.at('n1');
    await step(cluster, YEAR_MS);
    await cluster.scheduler.advance(15_000);
    await cluster.until(() => metrics.value('kv_store_scrub_age_seconds') < 0.1);
    await step(cluster, -YEAR_MS);
    await cluster.scheduler.advance(30_000);
    for (const name of ['kv_node_repair_oldest_seconds', 'kv_store_scrub_age_seconds']) {
      expect.soft(metrics.value(name), name).toBeGreaterThan(0);
      expect.soft(metrics.value(name), name).toBeLessThan(25);
    }
  });

  it('a client restamps once, and no key seems older than it is', async () => {
    const { cluster } = await withModes(1);
    let puts = 0;
    const { client } = cluster.client('c2', {
      onRequest: ({ kind }) => (puts += Number(kind === 'put')),
    });
    await cluster.execute('n1', { kind: 'put', key: 'before' });
    await step(cluster, YEAR_MS, ['n1']);
    await cluster.execute('n1', { kind: 'put', key: 'during' });
    await step(cluster, -YEAR_MS, ['n1']);
    for (let i = 0; i < 12; i++) {
      await cluster.run(client.put('after', 'v'));
      await cluster.scheduler.advance(5_000);
    }
    expect(puts).toBe(13);
    const count = async (olderThanMs: number): Promise<number> => {
      const entries = [];
      for await (const entry of client.scan({ olderThanMs })) entries.push(entry);
      return entries.length;
    };
    expect(await cluster.run(Promise.all([20_000, HOUR_MS].map(count)))).toEqual([2, 0]);
  });

  it('a restore finds a moment by the wall clock, and passes over a misdated backup', async () => {
    const { cluster, client } = await withModes(1);
    const moments: number[] = [];
    for (const [value, byMs] of [0, 100 * YEAR_MS, -100 * YEAR_MS, 0].entries()) {
      await step(cluster, byMs, ['n1']);
      await cluster.execute('n1', { kind: 'put', key: 'k', value: `${value}` });
      await cluster.scheduler.advance(1_000);
      moments.push(nowOf(cluster));
    }
    const backups = new BackupDir(cluster);
    const id = backups.take();
    for (const at of [0, 2])
      expect(await backups.content({ atMs: moments[at] })).toEqual({ 'default/k': `${at}` });
    cluster.stepClock('n1', 100 * YEAR_MS);
    backups.take();
    cluster.stepClock('n1', -100 * YEAR_MS);
    const source = await backups.open({ namespaces: ['default'] });
    expect(source.id).toBe(id);
    await restore(cluster, { source, as: 'copy' });
    expect((await cluster.run(client.get('k', { namespace: 'copy' }))).text()).toBe('3');
  });
});
