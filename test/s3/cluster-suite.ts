import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { findBackup } from '../../src/cli/backup/backup-calls.js';
import type { BackupJobView } from '../../src/core/backup/backup-views.js';
import type { ObjectStore } from '../../src/host/objects/object-store.js';
import { defined } from '../support/defined.js';
import { collect, contentOf, entriesOf, MIB } from '../support/objects/contents.js';
import { S3_ENV } from '../support/objects/fake-s3.js';
import { RealCluster } from '../support/processes/real-cluster.js';
import { Stage, type JsonEnd } from '../support/processes/stage.js';
import type { StagedProcess } from '../support/processes/staged-process.js';
import { startServer, type S3Server, type ServerKind } from './s3-server.js';

const BUCKET = 's3://backups/prod/kv';

/** Gives every kv process the credentials. */
export class S3Stage extends Stage {
  readonly started: StagedProcess[] = [];

  override kv(args: readonly string[]): StagedProcess {
    const process = super.kv(args, { env: S3_ENV });
    this.started.push(process);
    return process;
  }
}

export async function objectsIn(store: ObjectStore, folder: string): Promise<[string, Buffer][]> {
  const found: [string, Buffer][] = [];
  for (const { name, isFolder } of await entriesOf(store, folder)) {
    const path = `${folder}/${name}`;
    if (isFolder) found.push(...(await objectsIn(store, path)));
    else await store.read(path, async (content) => found.push([path, await collect(content)]));
  }
  return found;
}

/** Backs up three real nodes through kills, and restores them into `size` nodes. */
export function clusterSuite(
  kind: ServerKind,
  { isEncrypted, size }: { isEncrypted: boolean; size: number },
): void {
  const [stage, fresh] = [new S3Stage(), new S3Stage()];
  const keys: string[] = [];
  const valueOf = (key: string): string => `MARKED value of ${key} `.repeat(30_000);
  let server: S3Server;
  let cluster: RealCluster;
  let access: string[];

  beforeAll(async () => {
    server = await startServer(stage, kind);
    const keyFile = join(stage.dir, 'backup.key');
    await stage.command(['backup', 'keygen', keyFile]);
    access = [
      '--s3-endpoint',
      server.endpoint,
      ...(isEncrypted ? ['--backup-key-file', keyFile] : []),
    ];
    cluster = await RealCluster.start(stage, 3, access);
  });
  afterAll(() => Promise.all([stage.clear(), fresh.clear()]));

  const online = (...args: string[]): Promise<JsonEnd> =>
    stage.json(['backup', ...args, '-e', cluster.endpoints(), '--timeout', '60s']);
  const offline = (command: string, ...args: string[]): Promise<JsonEnd> =>
    stage.json(['backup', command, BUCKET, ...args, ...access]);

  async function resultOf<T = BackupJobView>(command: Promise<JsonEnd>): Promise<T> {
    const { document, code } = await command;
    expect([document.error, code]).toEqual([undefined, 0]);
    return document.result as T;
  }

  async function completeIds(): Promise<string[]> {
    const { backups } = await resultOf<{ backups: { id: string; state: string }[] }>(
      offline('list'),
    );
    return backups
      .filter(({ state }) => state === 'complete')
      .map(({ id }) => id)
      .sort();
  }

  async function write(count: number): Promise<void> {
    const client = cluster.client();
    for (let i = 0; i < count; i++) {
      const key = `MARKED key ${keys.length}`;
      await client.put(key, valueOf(key), { level: 'all', timeoutMs: 60_000 });
      keys.push(key);
    }
    await client.close();
  }

  /** Makes a slow backup, and calls `fault` once every node is uploading. */
  async function interrupted(fault: () => Promise<unknown>): Promise<JsonEnd> {
    await write(14);
    const ended = online('create', BUCKET, '--rate', '1536KiB');
    const client = cluster.client();
    const isUploading = async (): Promise<boolean> => {
      const job = (await findBackup(client, AbortSignal.timeout(60_000))).found?.job;
      return (
        job?.state === 'running' && job.parts.filter((part) => part.copiedBytes > 0).length === 3
      );
    };
    await expect.poll(isUploading, { timeout: 60_000, interval: 250 }).toBe(true);
    await client.close();
    await fault();
    return ended;
  }

  it('finish a backup although a node is killed midway', async () => {
    const job = await resultOf(
      interrupted(async () => {
        await cluster.node('n2').process.kill();
        expect(await completeIds()).toEqual([]);
        await cluster.startNode('n2');
      }),
    );
    expect([job.absent, await completeIds()]).toEqual([[], [job.id]]);
    await cluster.settled();
  });

  it('finish a backup, or fail it cleanly, when the server is killed midway', async () => {
    const { code, document } = await interrupted(() => server.kill().then(() => server.start()));
    if (code !== 0) expect(document.error).toMatchObject({ code: 'KV_IO_FAILED' });
    expect(await completeIds()).toHaveLength(code === 0 ? 2 : 1);
    await resultOf(online('create', BUCKET));
  });

  it('upload only new segments, and keep them when an older backup is deleted', async () => {
    await write(1);
    const { parts } = await resultOf(online('create', BUCKET));
    expect(parts.map(({ copiedBytes }) => Math.round(copiedBytes / MIB))).toEqual([1, 1, 1]);
    await resultOf(offline('delete', (await completeIds())[0]!, '--yes'));
    await resultOf(offline('verify'));
  });

  it('back up on a schedule', async () => {
    const before = await completeIds();
    await resultOf(online('schedule', BUCKET, '--every', '1d'));
    await expect
      .poll(async () => (await completeIds()).length, { timeout: 60_000, interval: 1_000 })
      .toBeGreaterThan(before.length);
    await resultOf(online('schedule', '--off'));
  });

  it('show keys and values only in a plain bucket, and credentials nowhere', async () => {
    const all = Buffer.concat(
      (await objectsIn(await server.open(''), 'prod')).map(([, bytes]) => bytes),
    );
    expect(all.length).toBeGreaterThan(70 * MIB);
    expect(['MARKED key', 'MARKED value', 'testsecret'].map((text) => all.includes(text))).toEqual([
      !isEncrypted,
      !isEncrypted,
      false,
    ]);
    for (const { stdout, stderr } of stage.started)
      expect(stdout + stderr).not.toMatch(/testsecret|AGE-SECRET|Warning:/);
  });

  it(`are restored into ${size} nodes by two workers`, async () => {
    for (const node of cluster.running()) await node.process.kill();
    const target = await RealCluster.start(fresh, size);
    const restore = [
      ...['restore', BUCKET, ...access, '-e', target.endpoints(), '--timeout', '60s'],
      ...['--backup', defined((await completeIds()).at(-1)), '--temp-dir', fresh.dir],
    ];
    await Promise.all(
      ['1/2', '2/2'].map((worker) => resultOf(fresh.json([...restore, '--worker', worker]))),
    );
    const client = target.client();
    const restored = [];
    for await (const entry of client.scan({ timeoutMs: 60_000 }))
      restored.push(entry.text() === valueOf(entry.keyText()) ? entry.keyText() : 'wrong');
    await client.close();
    expect(restored.sort()).toEqual(keys.sort());
  });

  it('have a backup whose verification names a changed object', async () => {
    const store = await server.open('');
    const [name, bytes] = (await objectsIn(store, 'prod')).sort(
      ([, a], [, b]) => b.length - a.length,
    )[0]!;
    bytes[500_000]! ^= 1;
    await store.write(name, contentOf(bytes));
    const { code, stdout } = await offline('verify');
    expect([code, stdout]).toEqual([74, expect.stringContaining(name)]);
  });
}
