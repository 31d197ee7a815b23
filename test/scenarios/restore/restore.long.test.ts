import { describe, expect, it } from 'vitest';
import { abandonRestore } from '../../../src/cli/restore/abandon-restore.js';
import { renderRestore } from '../../../src/cli/restore/render-restore.js';
import type { KvClient } from '../../../src/client/client.js';
import type { LoadBatch } from '../../../src/core/backup/restore-calls.js';
import type { Piece } from '../../../src/core/backup/snapshot.js';
import {
  NAMESPACE_MODES,
  type NamespaceSpec,
} from '../../../src/core/metadata/cluster-metadata.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { PLAIN_OPTIONS } from '../../support/cli/plain-options.js';
import type { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import {
  addNamespace,
  BackupDir,
  loggedCluster,
  nowOf,
  READ,
} from '../../support/restore/backup-dir.js';
import { restore, type RestoreRequest } from '../../support/restore/run-restore.js';

const KEYS = Array.from({ length: 24 }, (_, i) => `k${i}`);
const APP = { namespace: 'app' };

/** Backs up one node whose namespace `app` has had `first` and `second` put into every key. */
async function backedUp(
  spec: Partial<NamespaceSpec> = {},
): Promise<{ origin: ChangingCluster; client: KvClient; backups: BackupDir }> {
  const origin = await loggedCluster(1);
  await addNamespace(origin, 'app', spec);
  const { client } = origin.client('c1');
  for (const value of ['first', 'second'])
    await origin.run(
      client.putMany(
        KEYS.map((key) => [key, value]),
        APP,
      ),
    );
  const backups = new BackupDir(origin);
  backups.take();
  return { origin, client, backups };
}

async function valuesIn(
  cluster: ChangingCluster,
  keys = KEYS,
  options = APP,
): Promise<readonly string[]> {
  const reads = await cluster.run(cluster.client('reader').client.getMany(keys, options));
  return reads.map(({ values }) => values.map((one) => one.text()).join());
}

describe.each(NAMESPACE_MODES)('restoring a namespace in %s mode', (mode) => {
  const restored: string = mode === 'siblings' ? 'first,second' : 'second';

  it('keeps its values, expiry times and settings in another data centre', async () => {
    const { origin, client, backups } = await backedUp({
      mode,
      replication: { dc1: 2 },
      defaultTtlMs: 3_600_000,
    });
    await origin.run(client.put('brief', 'x', { ...APP, ttlMs: 500 }));
    backups.take();
    await origin.scheduler.advance(1_000);
    const target = await loggedCluster(3, { seed: 2, dc: 'west' });
    const report = await restore(target, { source: await backups.open() });
    expect(report.namespaces[1]).toMatchObject({
      created: true,
      keys: 24,
      verified: 24,
      expired: 1,
    });
    expect(report.warnings).toMatchObject([
      { message: 'the replication of app is west=2 instead of dc1=2' },
    ]);
    expect(target.view('n1').metadata.namespaces[1]).toMatchObject({
      mode,
      defaultTtlMs: 3_600_000,
    });
    expect(await valuesIn(target)).toEqual(KEYS.map(() => restored));
    const copy = await target.run(target.client('c2').client.get('k1', APP));
    expect(copy.expiresAtMs).toBe((await origin.run(client.get('k1', APP))).expiresAtMs);
  });

  it('resumes without undoing later writes and deletes, or duplicating values', async () => {
    const { backups } = await backedUp({ mode });
    const keys = KEYS.toSorted((a, b) => tokenOf(utf8Encode(a)) - tokenOf(utf8Encode(b)));
    const source = await backups.open();
    const target = await loggedCluster(3, { seed: 2 });
    const onProgress: RestoreRequest['onProgress'] = (step, done) => {
      if (step === 'writing' && done >= 12) throw new Error('stopped');
    };
    await expect(restore(target, { source, onProgress })).rejects.toThrow('stopped');
    const { client } = target.client('c2');
    const read = async (at: number): Promise<object> => ({
      ...APP,
      context: (await target.run(client.get(keys[at]!, APP))).context,
    });
    await target.run(client.delete(keys[12]!, await read(12)));
    for (const at of [13, 23]) await target.run(client.put(keys[at]!, 'live', await read(at)));

    expect(await restore(target, { source })).toMatchObject({
      resumed: true,
      written: 15,
      namespaces: [{}, { verified: 21, changed: 3 }],
    });
    const last = mode === 'siblings' ? `${restored},live` : 'live';
    expect(await valuesIn(target, keys)).toEqual(
      KEYS.map(() => restored)
        .with(12, '')
        .with(13, 'live')
        .with(23, last),
    );
  });
});

describe('a restore', () => {
  it('says that it is already complete, and starts afresh once its namespace is dropped', async () => {
    const { origin, client, backups } = await backedUp();
    const request = { source: await backups.open({ namespaces: ['app'] }), as: 'staging' };
    const staging = { namespace: 'staging' };
    await restore(origin, request);
    for (const key of KEYS.slice(4)) await origin.run(client.delete(key, staging));
    for (const dryRun of [true, false]) {
      const report = await restore(origin, { ...request, dryRun });
      expect(report).toMatchObject({ alreadyComplete: true, written: 0 });
      const backup = { id: 'b', cluster: 'c', at: '', ...report.files };
      const result = { ...report, backup, worker: 1, workers: 1, dryRun, tookMs: 1 };
      expect(renderRestore(result, PLAIN_OPTIONS)).toMatch(
        /already complete.*\nto start afresh.*\n$/,
      );
      if (!dryRun)
        expect(renderRestore({ ...result, alreadyComplete: false }, PLAIN_OPTIONS)).toContain(
          'restored 4 of 24 keys',
        );
    }
    expect((await valuesIn(origin, KEYS, staging)).filter(Boolean)).toHaveLength(4);
    await origin.run(
      origin.at('n1').node.admin.namespaces.change({ action: 'drop', name: 'staging' }, 5_000),
    );
    expect(await restore(origin, request)).toMatchObject({ alreadyComplete: false, written: 24 });
  });

  it('names the way to a dropped namespace once the others may have purged', async () => {
    const { origin, client, backups } = await backedUp();
    await addNamespace(origin, 'other');
    await origin.run(client.put('k', 'kept', { namespace: 'other' }));
    backups.take();
    const target = await loggedCluster(1, { seed: 2, atMs: nowOf(origin) });
    const { settings, namespaces } = target.at('n1').node.admin;
    const window = { values: { 'hint-window': '20s' }, dryRun: false };
    await target.run(settings.call(window, 5_000));
    await target.run(settings.call({ values: { 'early-purge': 'on' }, dryRun: false }, 5_000));
    await restore(target, { source: await backups.open() });
    await target.scheduler.advance(60_000);
    await target.run(namespaces.change({ action: 'drop', name: 'app' }, 5_000));
    await expect(restore(target, { source: await backups.open() })).rejects.toThrow(
      'restore the rest with -n app',
    );
    await restore(target, { source: await backups.open({ namespaces: ['app'] }) });
    expect(await valuesIn(target)).toEqual(KEYS.map(() => 'second'));
  });

  it('stays cancelled if that happens while a resumed run reads the backup', async () => {
    const source = await (await backedUp()).backups.open({ namespaces: ['app'] });
    const target = await loggedCluster(1, { seed: 2 });
    const onProgress = (step: string): void => {
      if (step === 'writing') throw new Error('stopped');
    };
    await expect(restore(target, { source, onProgress })).rejects.toThrow('stopped');
    const held = target.keysOn('n1');
    const { client } = target.client('operator');
    const read: typeof source.read = async (options) => {
      const { namespaces, epoch } = await client.namespaces();
      await abandonRestore(client, namespaces.slice(1), epoch);
      return await source.read(options);
    };
    await expect(restore(target, { source: { ...source, read } })).rejects.toThrow('was cancelled');
    expect(target.keysOn('n1')).toEqual(held);
    await restore(target, { source });
    expect(target.keysOn('n1')).toHaveLength(KEYS.length);
  });

  it('refuses a namespace with keys or of another mode, and fills one under another name', async () => {
    const { origin, client, backups } = await backedUp();
    await origin.run(client.put('k0', 'live', APP));
    await addNamespace(origin, 'carts', { mode: 'siblings' });
    const source = await backups.open({ namespaces: ['app'] });
    const epoch = origin.epoch('n1');
    await expect(restore(origin, { source })).rejects.toThrow('namespace app already holds keys');
    await expect(restore(origin, { source, as: 'carts' })).rejects.toThrow(
      'carts is in siblings mode',
    );
    await expect(restore(origin, { source, as: 'a b' })).rejects.toThrow('not a valid name');
    await expect(restore(origin, { source, as: 'old', replication: { mars: 1 } })).rejects.toThrow(
      'has only dc1',
    );
    expect(await restore(origin, { source, as: 'old', dryRun: true })).toMatchObject({
      namespaces: [{ keys: 24 }],
    });
    expect(origin.epoch('n1')).toBe(epoch);

    await restore(origin, { source, as: 'old' });
    expect(await valuesIn(origin, ['k0'], { namespace: 'old' })).toEqual(['second']);
    expect(await valuesIn(origin, ['k0'])).toEqual(['live']);
    backups.take();
    const other = await backups.open({ namespaces: ['app'] });
    await expect(restore(origin, { source: other, as: 'old' })).rejects.toThrow(
      'already holds keys',
    );
  });

  it("wins over the target's watermarks and tombstones, but does not resume below a watermark", async () => {
    const source = await (await backedUp()).backups.open();
    const target = await loggedCluster(2, { graceMs: 16_000 });
    await addNamespace(target, 'app');
    await target.execute('n1', { kind: 'delete', key: 'k0', ...APP });
    await target.until(() => target.keysOn('n1').length === 0, 120_000);
    await target.execute('n1', { kind: 'delete', key: 'k1', ...APP });
    await restore(target, { source });
    await target.scheduler.advance(30_000);
    expect(await valuesIn(target)).toEqual(KEYS.map(() => 'second'));
    await expect(restore(target, { source })).rejects.toThrow(
      /already complete.*could undo later deletes/,
    );
  });

  it('says how far it came when the disks are full, and resumes while a node dies', async () => {
    const source = await (await backedUp()).backups.open();
    const target = await loggedCluster(3);
    const setFree = async (bytes: number | undefined): Promise<void> => {
      for (const { disk } of target.machines()) disk.setFreeBytes(bytes);
      await target.scheduler.advance(6_000);
    };
    await setFree(1_000_000);
    const refused = restore(target, { source });
    await expect(refused).rejects.toMatchObject({ code: 'KV_DISK_FULL' });
    await expect(refused).rejects.toThrow(
      `stopped after 0 of 24 keys; to resume, run it again with --backup ${source.id}`,
    );
    await setFree(undefined);
    const onProgress: RestoreRequest['onProgress'] = (step, done) => {
      if (step === 'writing' && done === 6) target.kill('n1');
    };
    expect((await restore(target, { source, onProgress })).namespaces[1]).toMatchObject({
      verified: 24,
    });
  });

  it('fails if the final check misses a key', async () => {
    const { origin, backups } = await backedUp();
    const whole = await backups.open({ namespaces: ['app'] });
    const merged = await whole.read(READ);
    const app = merged.namespaces[0]!;
    const lossy = {
      ...app,
      async *read(piece: Piece) {
        for await (const key of app.read(piece))
          yield utf8Decode(key.key) === 'k7' ? { ...key, values: async () => [] } : key;
      },
    };
    const source = { ...whole, read: async () => ({ ...merged, namespaces: [lossy] }) };
    await expect(restore(origin, { source, as: 'old' })).rejects.toThrow(/k7.* no longer has it/);
  });

  it('leaves out an unreadable key only with consent, and names it', async () => {
    const { origin, client, backups } = await backedUp();
    await origin.run(client.put('k3', 'precious', APP));
    backups.take();
    backups.damage('n1', 'precious');
    const request = { source: await backups.open({ namespaces: ['app'] }), as: 'old' };
    await expect(restore(origin, request)).rejects.toThrow(
      /1 key of app, such as .?k3.*--accept-loss/,
    );
    const { namespaces, warnings } = await restore(origin, { ...request, acceptsLoss: true });
    expect(namespaces).toMatchObject([{ verified: 23, unreadable: 1 }]);
    expect(warnings.at(-1)?.message).toContain('k3');
  });

  it('refuses a cluster whose clock is behind the backup', async () => {
    const source = await (await backedUp()).backups.open();
    const refused = restore(await loggedCluster(1), {
      source: { ...source, atMs: source.atMs + 3_600_000 },
    });
    await expect(refused).rejects.toMatchObject({ code: 'KV_CLOCK_SKEW' });
  });
});

it('a node refuses a malformed or misdirected batch', async () => {
  const cluster = await loggedCluster(1);
  const { node } = cluster.at('n1');
  const record = { key: utf8Encode('k'), value: utf8Encode('v'), sibling: 0 };
  const version = { ms: nowOf(cluster), logical: 0, writerHi: 1, writerLo: 0 };
  const batch = { clusterId: node.clusterId(), namespaceId: 1, version, records: [record] };
  const cases: readonly (readonly [string, Partial<LoadBatch>])[] = [
    ['KV_CLUSTER_MISMATCH', { clusterId: 'other' }],
    ['KV_RESTORE_REFUSED', { epoch: 1 }],
    ['KV_NAMESPACE_UNKNOWN', { namespaceId: 0 }],
    ['KV_CLOCK_SKEW', { version: { ...version, ms: version.ms + 60_000 } }],
    ['KV_KEY_INVALID', { records: [{ ...record, key: new Uint8Array(0) }] }],
    ['KV_VALUE_TOO_LARGE', { records: [{ ...record, value: new Uint8Array(3 * 2 ** 20 + 1) }] }],
    ['KV_USAGE', { records: [{ ...record, expiresAtMs: 2 ** 48 }] }],
    ['KV_USAGE', { records: Array.from({ length: 1_025 }, () => record) }],
  ];
  for (const [code, change] of cases)
    expect(await cluster.failure(node.restore.load({ ...batch, ...change }, 2_000))).toMatchObject({
      code,
    });
  expect(cluster.keysOn('n1')).toEqual([]);
});

it('measures the writing of a restore in bytes', async () => {
  const { origin, client, backups } = await backedUp();
  await origin.run(client.put('large', 'x'.repeat(50_000)));
  backups.take();
  const shares = [0];
  const onProgress: RestoreRequest['onProgress'] = (step, done, total) => {
    if (step === 'writing') shares.push(done / total);
  };
  await restore(await loggedCluster(1, { seed: 2 }), { source: await backups.open(), onProgress });
  expect(shares.filter((share) => share > 0.2 && share < 0.8)).toEqual([]);
  expect(shares.at(-1)).toBe(1);
});
