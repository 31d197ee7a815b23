import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { stepByNode, unfinishedByNode } from '../../../src/core/backup/restore-state.js';
import { KvError } from '../../../src/core/errors.js';
import { logFromSnapshot } from '../../../src/core/metadata/metadata-log.js';
import { namespaceNamed } from '../../../src/core/metadata/namespaces.js';
import { SLOT_COUNT, tokenOf } from '../../../src/core/ring/token.js';
import { BACKDATE_MS } from '../../../src/core/security/certificate-times.js';
import { securityOf } from '../../../src/core/security/security-state.js';
import { ballotAt } from '../../../src/core/serial/paxos-rules.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { encodeRecord } from '../../../src/core/version/record-codec.js';
import { ownBackups } from '../../../src/node/backup/own-backups.js';
import { readRestoreNote } from '../../../src/node/backup/restore-note.js';
import { readIdentity } from '../../../src/node/identity/identity-file.js';
import { checkCertificate } from '../../../src/node/io/restore-node.js';
import { drawClusterId, fitsRestore } from '../../../src/restore/by-node/cluster-id.js';
import { restoredCluster } from '../../../src/restore/by-node/restored-cluster.js';
import { findBackup } from '../../../src/restore/io/open-parts.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { LOG_FOLDER } from '../../../src/store/format.js';
import { defined } from '../../support/defined.js';
import { addNamespace, BackupDir, loggedCluster, nowOf } from '../../support/restore/backup-dir.js';
import { contentByNode, RestoredCluster } from '../../support/restore/by-node.js';
import { A, B, SerialCluster, via, X } from '../../support/serial/serial-cluster.js';

const YEAR_MS = 365 * 86_400_000;

/** Three nodes with small and large values in several segments. */
async function backedUp() {
  const cluster = await loggedCluster(3);
  const { client } = cluster.client('c1');
  for (let i = 0; i < 20; i++)
    await cluster.run(client.put(`k${i}`, `value-${i}.`.padEnd((i % 2) * 3_000), { level: 'all' }));
  const backups = new BackupDir(cluster);
  const id = await backups.sealAndTake();
  return { cluster, client, backups, id, expected: await backups.content() };
}

describe('a restore by node', () => {
  it('keeps the ring, versions and expiries under new ids, and reports a gap to old cursors', async () => {
    const { cluster, client, backups } = await backedUp();
    await addNamespace(cluster, 'app', { changesMs: 86_400_000, compression: 'snappy' });
    const options = { namespace: 'app' };
    await cluster.run(client.put('long', 'v'.repeat(2_000), { ttlMs: 3_600_000, ...options }));
    await cluster.run(client.put('short', 'v', { ttlMs: 30_000, ...options }));
    const before = await cluster.run(client.get('long', options));
    const { metadata: old } = cluster.view('n1');
    const request = {
      namespace: 'app',
      prefix: new Uint8Array(0),
      worker: 1,
      workers: 1,
      start: 'now',
      follow: false,
      continues: false,
    } as const;
    const { cursor } = await cluster.run(
      cluster.at('n1').node.changes({ cursor: '', ...request }, 5_000),
    );

    const restored = await RestoredCluster.before(backups, await backups.sealAndTake());
    expect(await restored.content()).not.toHaveProperty('app/short');
    const after = await restored.run(restored.client('c2').client.get('long', options));
    expect([after.version, after.expiresAtMs]).toEqual([before.version, before.expiresAtMs]);
    const rootIn = (one: typeof cluster) =>
      one.run(one.at('n1').node.hashTree.root(1, [{ from: 0, to: SLOT_COUNT }]));
    expect(await rootIn(restored)).toEqual(await rootIn(cluster));
    const { clusterId, members } = restored.view('n1').metadata;
    expect(members.map(({ tokens }) => tokens)).toEqual(old.members.map(({ tokens }) => tokens));
    const ids = [...members, ...old.members].map(({ nodeId }) => nodeId);
    expect(new Set([clusterId, old.clusterId, ...ids]).size).toBe(8);
    expect(await restored.machine('n1').disk.readFile('FORMAT')).toEqual(utf8Encode('kv-data 3\n'));
    const gap = await restored.failure(
      restored.at('n1').node.changes({ cursor, ...request }, 5_000),
    );
    expect(gap.code).toBe('KV_CHANGES_GAP');
  });

  it('refuses clients until the last node is there, which may hold the only delete', async () => {
    const { cluster, backups } = await backedUp();
    backups.sealEarly('n1', 'n2');
    await cluster.execute('n3', { kind: 'delete', key: 'k0', level: 'all' });
    const restored = await RestoredCluster.before(backups, backups.take(), YEAR_MS);
    await restored.bringUp(['n1', 'n2']);
    await restored.scheduler.advance(20_000);
    await expect(restored.heldBy('n1', 'k0')).rejects.toMatchObject({ code: 'KV_NOT_READY' });
    expect(await restored.content()).toEqual(await backups.content());
    expect(await restored.heldBy('n1', 'k0')).toBeUndefined();
  });

  it('brings up many nodes without duels for the log, and reports no late one as failed', async () => {
    const cluster = await loggedCluster(24);
    await cluster.execute('n1', { kind: 'put', key: 'k', value: 'v', level: 'all' });
    const backups = new BackupDir(cluster);
    const restored = await RestoredCluster.before(backups, await backups.sealAndTake());
    await restored.bringUp(['n1']);
    const firstEpoch = restored.view('n1').metadata.epoch;
    await restored.scheduler.advance(20_000);
    const { nodes } = await restored.run(restored.at('n1').node.admin.status());
    expect.soft(nodes.find(({ name }) => name === 'n1')?.report?.sightings[1]).toMatchObject({
      liveness: 'down',
      reason: 'it has not loaded its part of the backup yet',
    });

    expect(await restored.content()).toEqual({ 'default/k': 'v' });

    const total = (name: string, labels: Record<string, string>): number =>
      restored.running().reduce((sum, { metrics }) => sum + metrics.value(name, labels), 0);
    expect.soft(total('kv_gossip_deaths_total', {})).toBe(0);
    expect.soft(total('kv_metadata_proposals_total', { outcome: 'outbid' })).toBeLessThan(12);
    // Each node records its address, and a few entries hold all shares.
    expect(restored.view('n1').metadata.epoch - firstEpoch).toBeLessThan(24 + 12);
  });

  it('takes a part again from a node that lost its disk while the nodes compared', async () => {
    const { backups, id, expected } = await backedUp();
    const restored = await RestoredCluster.before(backups, id);
    await restored.bringUp();
    const stepNow = () => stepByNode(defined(unfinishedByNode(restored.view('n1').metadata))).step;
    await restored.until(() => stepNow() === 'comparing');
    restored.kill('n2');
    restored.addMachine('n2', new MemoryDisk());
    restored.acceptingRollback.add('n2');
    await restored.fill('n2');
    expect(await restored.content()).toEqual(expected);
    expect(restored.keysOn('n2')).toHaveLength(20);
  });

  it('knows its number of keys without another walk', async () => {
    const { backups, id } = await backedUp();
    const restored = await RestoredCluster.before(backups, id);
    await restored.bringUp(['n1']);
    expect(restored.at('n1').metrics.value('kv_namespace_keys', { namespace: 'default' })).toBe(20);
  });

  it('resumes after a power cut at any point, and never starts half restored', async () => {
    const { backups, id, expected } = await backedUp();
    const restored = await RestoredCluster.before(backups, id);
    await restored.fill('n1', 40);
    const init = { kind: 'init', clusterName: 'other', settings: restored.settings } as const;
    await expect(restored.start('n1', init)).rejects.toMatchObject({ code: 'KV_CONFIG_INVALID' });
    for (const name of restored.names)
      for (let steps = 1; !(await restored.fill(name, steps));) steps += 1;
    expect(await restored.content()).toEqual(expected);
  });

  it('finishes an acknowledged transaction that no replica had committed long before the backup', async () => {
    const stage = await SerialCluster.open();
    stage.silenceOwners();
    stage.steer(X, via(A, B));
    await stage.execute(X, {
      kind: 'put',
      namespace: 'serial',
      level: '',
      key: stage.partition,
      value: 'open',
    });
    await stage.scheduler.advance(25_000);
    const backups = new BackupDir(stage);
    expect(await contentByNode(backups, backups.take(), YEAR_MS)).toEqual({
      [`serial/${stage.partition}`]: 'open',
    });
  });

  it('recognises the id of a transaction that no part has committed', async () => {
    const stage = await SerialCluster.open();
    stage.silenceOwners();
    stage.steer(X, via(A, B));
    const request = stage.requestOf({ id: 'once', changes: [{ cell: 'note', add: 1 }] });
    await stage.run(stage.send(X, request));
    const backups = new BackupDir(stage);
    const restored = await RestoredCluster.before(backups, backups.take(), 1_000);
    const before = await restored.content();
    expect(before).not.toEqual({});
    const retry = new Promise((done) => {
      restored.at(A).node.execute(request, 2_000, done);
    });
    expect(await restored.run(retry)).not.toBeInstanceOf(KvError);
    expect(await restored.content()).toEqual(before);
  });

  it('leaves no trace of a transaction that it cut off, in a later backup or from a hint', async () => {
    const cluster = await loggedCluster(3);
    await addNamespace(cluster, 'bank', { mode: 'serial' });
    const { client } = cluster.client('c1');
    const transfer = async (from: string, to: string): Promise<void> => {
      const writes = [
        { kind: 'add' as const, key: `{a}${from}`, amount: -5 },
        { kind: 'add' as const, key: `{a}${to}`, amount: 5 },
      ];
      await cluster.run(client.transact({ writes }, { namespace: 'bank' }));
      await cluster.scheduler.advance(50);
    };
    await transfer('x', 'y');
    await cluster.scheduler.advance(60_000);
    const backups = new BackupDir(cluster);
    backups.sealEarly('n1', 'n2');
    await transfer('x', 'y');
    await transfer('y', 'z');
    const atMs = nowOf(cluster);
    const restored = await RestoredCluster.before(backups, backups.take());
    const balanced = { 'bank/{a}x': '-5', 'bank/{a}y': '5' };
    expect(await restored.content()).toEqual(balanced);

    const second = new BackupDir(restored);
    second.take();
    expect.soft(await second.content()).toEqual(balanced);
    expect.soft(await second.content({ atMs })).toEqual(balanced);

    // The log does not keep the removal of a hint, so an index rebuild can bring one back.
    const key = utf8Encode('{a}z');
    const { id: namespace } = namespaceNamed(restored.view('n1').metadata.namespaces, 'bank');
    const address = { namespace, token: tokenOf(key), key };
    const record = encodeRecord(encodeDataKey(address), {
      version: ballotAt(atMs),
      tombstone: false,
      value: utf8Encode('5'),
    });
    const { hints } = restored.at('n3').node;
    hints.keep({ targets: [cluster.at('n1').node.nodeId], record, ...address });
    await restored.until(() => hints.count > 0);
    await restored.until(() => hints.count === 0);
    expect(await restored.content()).toEqual(balanced);
  });

  it('prunes no unknown backup if release 0.6.0 has given it the ids of a twin', async () => {
    const { backups, id } = await backedUp();
    const { summary } = await findBackup(backups.dir, id, {});
    const choice = { clusterName: undefined, hasCertificate: false };
    const derived = restoredCluster(summary, choice);
    const drawn = restoredCluster(summary, choice, drawClusterId(derived, new SeededRandom(1)));
    const prunes = [derived, drawn].map((state) => ownBackups(logFromSnapshot(state))(summary));
    expect(prunes).toEqual([false, true]);

    const secured = restoredCluster(summary, { ...choice, hasCertificate: true });
    const ids = [derived, drawn].map(({ clusterId }) => clusterId);
    expect(ids.map((one) => fitsRestore(drawn, one))).toEqual([true, true]);
    expect(ids.map((one) => fitsRestore(secured, one))).toEqual([false, false]);
  });

  it('refuses a certificate that was revoked before the backup, but not its successor', async () => {
    const { backups, id } = await backedUp();
    const { summary } = await findBackup(backups.dir, id, {});
    const certsSince = summary.upToMs - 1_000;
    const revocations = { node: [{ name: 'n1', certsSince }], user: [] };
    const security = { ...securityOf(undefined), revocations };
    const state = restoredCluster(
      { ...summary, metadata: { ...summary.metadata, security } },
      { clusterName: undefined, hasCertificate: true },
    );
    const check = (name: string, atMs: number) => (): void =>
      checkCertificate({ cluster: state.clusterName, name, issuedMs: atMs - BACKDATE_MS }, state);
    expect(check('n1', certsSince)).toThrow(expect.objectContaining({ code: 'KV_CONFIG_INVALID' }));
    expect(check('n1', certsSince + 1_000)).not.toThrow();
    expect(check('n2', certsSince)).not.toThrow();
  });

  it('warns of unknown security, and takes no identity that the seeds deny after the copy', async () => {
    const { backups, id } = await backedUp();
    const restored = await RestoredCluster.before(backups, id);
    restored.confirm = () => Promise.reject(new KvError('KV_RESTORE_REFUSED', 'not awaited'));
    await expect(restored.fill('n1')).rejects.toMatchObject({ code: 'KV_RESTORE_REFUSED' });
    expect(await readIdentity(restored.machine('n1').disk)).toBeUndefined();
    expect(JSON.stringify(restored.machine('n1').log.lines)).toContain('open to anyone');
  });

  it('keeps a checked copy whose part has left the backup', async () => {
    const { backups, id, expected } = await backedUp();
    const restored = await RestoredCluster.before(backups, id);
    const { disk } = restored.machine('n1');
    for (let steps = 1; (await readRestoreNote(disk))?.stage !== 'copied'; steps++)
      await restored.fill('n1', steps);
    const { logs } = restored;
    restored.logs = logs.filter(({ name }) => name !== 'n1');
    await expect(restored.fill('n1')).rejects.toMatchObject({ code: 'KV_BACKUP_DAMAGED' });
    restored.logs = logs;
    await restored.fill('n1');
    expect(restored.keysOn('n1')).toHaveLength(Object.keys(expected).length);
  });

  it.each([true, false])(
    'goes on without a removed node only if the others have parts (%s)',
    async (hasPart) => {
      const { backups, id } = await backedUp();
      if (!hasPart) rmSync(backups.folderOf('n2'), { recursive: true });
      const restored = await RestoredCluster.before(backups, id);
      await restored.bringUp(['n1', 'n2']);
      await restored.scheduler.advance(5_000);
      await restored.remove('n1', 'n3');
      await restored.scheduler.advance(60_000);
      expect(restored.serves()).toBe(hasPart);
    },
  );

  it('refuses a backup that was taken during a restore', async () => {
    const { backups, id } = await backedUp();
    const restored = await RestoredCluster.before(backups, id);
    await restored.bringUp();
    const early = new BackupDir(restored);
    const again = await RestoredCluster.before(early, early.take());
    await expect(early.open()).rejects.toThrow(/unfinished restore.*--accept-loss/);
    expect((await early.open({ acceptsLoss: true })).warnings).toHaveLength(1);
    await expect(again.fill('n1')).rejects.toMatchObject({
      code: 'KV_RESTORE_REFUSED',
      hints: ['kv restore --help'],
    });
  });

  it('never overwrites a directory that holds data', async () => {
    const { backups, id } = await backedUp();
    const restored = await RestoredCluster.before(backups, id);
    const files = await restored.machine('n1').disk.openLog(LOG_FOLDER);
    await files.create('1.seg', utf8Encode('precious'));
    await files.close();
    await expect(restored.fill('n1')).rejects.toMatchObject({ code: 'KV_DATA_DIR_UNUSABLE' });
  });

  it.each<[string, (backups: BackupDir) => void]>([
    ['a missing part', (backups) => rmSync(backups.folderOf('n2'), { recursive: true })],
    ['a missing segment', (backups) => rmSync(backups.filesOf('n2')[0]!)],
    ['a damaged frame', (backups) => backups.damage('n2', 'k12')],
    [
      'corrupt values on one node',
      (backups) => [2, 3].forEach((i) => backups.damage('n2', `value-${i}.`)),
    ],
    [
      'corrupt values on all nodes',
      (backups) =>
        [...Array(18).keys()].forEach((i) => backups.damage(`n${(i % 3) + 1}`, `value-${i}.`)),
    ],
  ])('makes up for %s from the other replicas', async (_, harm) => {
    const { backups, id, expected } = await backedUp();
    harm(backups);
    const restored = await RestoredCluster.before(backups, id, YEAR_MS);
    expect(await restored.content()).toEqual(expected);
    expect(restored.keysOn('n2')).toHaveLength(20);
    // The others would hide a corrupt copy. A large value may wait for a later repair.
    for (const other of ['n1', 'n3']) restored.kill(other);
    for (let i = 0; i < 20; i += 2)
      expect(await restored.heldBy('n2', `k${i}`)).toBe(`value-${i}.`);
  });

  describe.each([
    ['lww', 0],
    ['lww', 3_000],
    ['siblings', 0],
    ['serial', 0],
  ] as const)('a corrupt %s value (padded to %i) beside a missing part', (mode, padding) => {
    async function damaged(isOnAll: boolean) {
      const cluster = await loggedCluster(3);
      await addNamespace(cluster, 'app', { mode });
      const { client } = cluster.client('c1');
      const backups = new BackupDir(cluster);
      const put = async (key: string, value: string): Promise<void> => {
        await cluster.run(client.put(key, `${value} `.padEnd(padding), { namespace: 'app' }));
        await cluster.scheduler.advance(25_000);
      };
      await put('k', 'older');
      if (!isOnAll) backups.sealEarly('n1');
      await put('k', 'newest');
      await put('other', 'last frame');
      const id = backups.take();
      for (const path of backups.filesOf('n2'))
        writeFileSync(
          path,
          readFileSync(path, 'latin1').replaceAll('newest ', 'newest?'),
          'latin1',
        );
      rmSync(backups.folderOf('n3'), { recursive: true });
      return await RestoredCluster.before(backups, id);
    }

    it('is healed from a single copy of the same record', async () => {
      expect((await (await damaged(true)).content())['app/k']).toContain('newest');
    });

    it('keeps clients away if the only intact copy is older', async () => {
      const restored = await damaged(false);
      await restored.bringUp();
      // The range's driver reports it, and the random ids decide which owner that is.
      const events = () =>
        restored.running().flatMap(({ node }) => node.admin.events({ limit: 5 }));
      const advises = () => events().some(({ message }) => message.includes('another backup'));
      await restored.until(() => restored.serves() || advises(), 300_000);
      expect(restored.serves()).toBe(false);
    });
  });

  it('serves nothing if two replicas are unusable, even if each knows only its own damage', async () => {
    const { backups, id } = await backedUp();
    for (const name of ['n2', 'n3']) backups.damage(name, 'k12');
    const restored = await RestoredCluster.before(backups, id);
    await restored.bringUp();
    await restored.scheduler.advance(60_000);
    await expect(restored.heldBy('n1', 'k0')).rejects.toMatchObject({ code: 'KV_NOT_READY' });
    const { id: namespace, restore } = restored.view('n1').metadata.namespaces[0]!;
    const cancel = {
      step: 'abandon',
      namespaceIds: [namespace],
      worker: 1,
      epoch: 0,
      ...defined(restore),
    };
    await restored.run(restored.at('n1').node.restore.change(cancel, 5_000));
    expect(await restored.heldBy('n1', 'k0')).toBe('value-0.');

    rmSync(backups.folderOf('n3'), { recursive: true });
    const again = await RestoredCluster.before(backups, id);
    await expect(again.fill('n2')).rejects.toMatchObject({ code: 'KV_BACKUP_DAMAGED' });
  });
});
