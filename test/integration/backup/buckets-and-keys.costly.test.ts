import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, assert, beforeEach, describe, expect, it, vi } from 'vitest';
import { backupRows, backupTable } from '../../../src/cli/backup/backup-list.js';
import { verifyBackups } from '../../../src/cli/backup/verify-backups.js';
import { PLAIN_OPTIONS } from '../../support/cli/plain-options.js';
import { errorOf, failureOf } from '../../../src/cli/restore/job-failure.js';
import { NAMESPACE_MODES } from '../../../src/core/metadata/cluster-metadata.js';
import type { RetentionScope, Transfer } from '../../../src/env/backup-files.js';
import type { BackupAccess } from '../../../src/host/backup/backup-target.js';
import { deleteParts } from '../../../src/host/backup/delete-parts.js';
import { segmentPath } from '../../../src/host/backup/layout.js';
import { readBackups, readSegments } from '../../../src/host/backup/read-backups.js';
import { newKeyLine } from '../../../src/host/objects/key-file.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { DiskBackupFiles } from '../../../src/node/backup/io/disk-backup-files.js';
import { withBackup, type BackupRequest } from '../../../src/restore/io/open-backup.js';
import { whileHeld } from '../../../src/restore/io/open-parts.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { SPEC } from '../../support/backup/backup-cluster.js';
import type { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import { FakeS3 } from '../../support/objects/fake-s3.js';
import {
  addNamespace,
  BackupDir,
  loggedCluster,
  nowOf,
  READ,
  type Content,
} from '../../support/restore/backup-dir.js';
import { restore } from '../../support/restore/run-restore.js';

const BUCKET = 's3://backups/a b/kv';
const DENIED = { status: 403, code: 'AccessDenied' };
const SCOPE = { namespaces: [], departed: [], keptFromMs: 0 };
const KEEP_ONE = { keep: 1, kept: [] };
const TARGET = { cluster: 'other', clusterId: 'c1', as: undefined, epoch: 5 };
const DAY_MS = 86_400_000;
const CONTENT = { 'marked-key': 'marked-value' };
const TRANSFER: Transfer = {
  mayLink: true,
  signal: new AbortController().signal,
  paced: (_bytes, step) => step(),
  count: () => undefined,
};
let s3: FakeS3;
let root: string;
let dir: string;
let access: BackupAccess;
let cluster: ChangingCluster;
let origin: BackupDir;

beforeEach(async () => {
  s3 = await FakeS3.start();
  for (const [name, value] of Object.entries(s3.env)) vi.stubEnv(name, value);
  root = mkdtempSync(join(tmpdir(), 'kv-backup-'));
  [dir, access] = [BUCKET, { s3Endpoint: s3.endpoint }];
  cluster = await loggedCluster(1);
  origin = new BackupDir(cluster);
  await cluster.put('n1', 'marked-key', 'marked-value'.padEnd(900));
});

afterEach(async () => {
  await s3.close();
  vi.unstubAllEnvs();
  rmSync(root, { recursive: true });
});

function useKeys(...keys: readonly string[]): void {
  writeFileSync(join(root, 'keys'), keys.join(''), { mode: 0o600 });
  access = { ...access, backupKeyFile: keys.length > 0 ? join(root, 'keys') : undefined };
}

function nodeFiles(clock = new SystemClock()): DiskBackupFiles {
  const env = { clock, random: new SeededRandom(1) };
  return new DiskBackupFiles({ dataDir: root, diskReserveBytes: 0, ...env, ...access });
}

/** Backs up the simulated node's log as a real node would. */
async function backUp() {
  await cluster.scheduler.advance(10);
  const id = await origin.sealAndTake();
  const { summary, parts: [part] = [] } = (await readBackups(origin.dir)).at(-1) ?? {};
  assert(summary !== undefined && part !== undefined);
  const segments = await readSegments(part);
  for (const one of segments) {
    const source = join(root, 'log-0', `${one.number}.seg`);
    cpSync(segmentPath(part.folder.path, one), source, { force: false });
  }
  const files = nodeFiles();
  const place = { ...(await files.resolve({ ...SPEC, dir })), ...part.node };
  const manifest = { summary: { ...summary, isScheduled: true }, nodeId: place.nodeId, segments };
  await files.prepare(place, TRANSFER);
  await files.store(place, manifest, TRANSFER);
  try {
    const missing = await files.link(place, segments, TRANSFER);
    for (const segment of missing) await files.copy(place, segment, TRANSFER);
    await files.commit(place, await files.load(place, id));
    return { id, place, segments: segments.length, copied: missing.length };
  } catch (error) {
    await files.discard(place, id, TRANSFER);
    throw error;
  }
}

function restored(request: Partial<BackupRequest> = {}): Promise<Content> {
  const options = { dir, dryRun: true, pieceBytes: 20_000, ...access, ...request };
  return withBackup(origin.request(options), async (source) => {
    await source.prepare([]);
    const { eachPiece, streamed } = await source.read(READ);
    const content: Content = {};
    await eachPiece('write', async (piece) => {
      for await (const { key, values } of streamed?.read(piece) ?? [])
        content[utf8Decode(key)] = utf8Decode((await values())[0]!.value).trim();
      return 0;
    });
    return content;
  });
}

async function verdicts(): Promise<readonly string[]> {
  const options = { allowsPartial: false, progress: () => Promise.resolve() };
  const verified = await verifyBackups(await readBackups(dir, access), options);
  return verified.map(({ id, problems }) => problems[0]?.message ?? id);
}

function stored(): readonly (readonly [name: string, content: Buffer])[] {
  if (dir === BUCKET) return [...s3.objects];
  return readdirSync(dir, { recursive: true, withFileTypes: true })
    .flatMap((entry) => (entry.isFile() ? join(entry.parentPath, entry.name) : []))
    .map((path) => [path, readFileSync(path)]);
}

/** Ends a restore as Ctrl-C does, and returns its warnings. */
async function interruptRestore(request: Partial<BackupRequest>, into = {}): Promise<string[]> {
  const warnings: string[] = [];
  const run = withBackup(origin.request({ dir, ...access, ...request }), async (source) => {
    await source.hold({ ...TARGET, onFailure: (text) => warnings.push(text), ...into });
    throw new Error('interrupted');
  });
  await expect(run).rejects.toThrow('interrupted');
  return warnings;
}

/** The scope of a node whose cluster has an unfinished restore of this backup, or none. */
function ownScope(backup?: string): RetentionScope {
  const state =
    backup === undefined ? undefined : { backup, version: '', workers: 1, missing: [1] };
  const namespaces = cluster
    .view('n1')
    .metadata.namespaces.map((one) => ({ ...one, restore: state }));
  return { ...SCOPE, metadata: { clusterId: 'c0', clusterName: 'own', epoch: 9, namespaces } };
}

/** The clusters that `kv backup list` names for each backup. */
async function holders(): Promise<Record<string, readonly string[] | undefined>> {
  const rows = await backupRows(await readBackups(dir, access));
  return Object.fromEntries(rows.map(({ id, heldBy }) => [id, heldBy?.map((one) => one.cluster)]));
}

describe.each(['bucket', 'directory'])('retention in a %s', (kind) => {
  let ids: readonly [string, string, string];
  let prune: (scope: RetentionScope, laterMs?: number) => Promise<readonly string[]>;

  beforeEach(async () => {
    if (kind === 'directory') dir = join(root, 'backups');
    const [first, second, { id, place }] = [await backUp(), await backUp(), await backUp()];
    ids = [first.id, second.id, id];
    prune = async (scope, laterMs = 0) => {
      const clock = Object.assign(new SystemClock(), { wallMs: () => Date.now() + laterMs });
      await nodeFiles(clock).prune(place, KEEP_ONE, scope);
      return await verdicts();
    };
  });

  it('spares the backup of a restore into another cluster until that is complete', async () => {
    expect(await interruptRestore({ id: ids[1] })).toEqual([]);
    expect(await prune(ownScope())).toEqual(ids.slice(1));
    expect(await holders()).toEqual({ [ids[1]]: ['other'], [ids[2]]: undefined });
    const table = backupTable(await backupRows(await readBackups(dir, access)), PLAIN_OPTIONS);
    expect(table.at(-1)).toContain(
      `${ids[1]} is kept for an unfinished restore into cluster other`,
    );
    await withBackup(origin.request({ dir, id: ids[1], ...access }), async (source) => {
      await source.hold({ ...TARGET, onFailure: (text) => assert.fail(text) });
      source.complete();
    });
    expect(await prune(ownScope())).toEqual([ids[2]]);
  });

  it('spares the backup of a restore by node until that node has its part', async () => {
    const [backup] = await readBackups(dir, access);
    assert(backup?.summary !== undefined);
    const hold = {
      ...TARGET,
      dir,
      access,
      node: 'n1',
      onFailure: (text: string) => assert.fail(text),
    };
    await whileHeld({ ...backup, summary: backup.summary }, hold, async () => {
      expect((await holders())[backup.id]).toEqual(['other']);
    });
    expect((await holders())[backup.id]).toBeUndefined();
  });

  it('spares the earlier backups too for --at, and forgets a stopped restore after a week', async () => {
    await interruptRestore({ id: ids[1], atMs: 1 });
    expect(await prune(ownScope(), 6 * DAY_MS)).toEqual(ids);
    expect(await prune(ownScope(), 8 * DAY_MS)).toEqual([ids[2]]);
    expect(stored().filter(([name]) => name.endsWith('.hold'))).toEqual([]);
  });

  it('follows its own cluster: no time limit, and no hold after the restore is abandoned', async () => {
    await interruptRestore({ id: ids[1] }, { clusterId: 'c0' });
    expect(await prune(ownScope(ids[1]), 99 * DAY_MS)).toEqual(ids.slice(1));
    expect(await prune(ownScope())).toEqual([ids[2]]);
  });
});

describe('a backup in a bucket', () => {
  it('uploads only new segments, and its deletion leaves nothing', async () => {
    s3.pageSize = 1;
    const first = await backUp();
    await cluster.put('n1', 'later', 'v');
    const second = await backUp();
    expect([second.segments, second.copied]).toEqual([first.segments + 1, 1]);
    await nodeFiles().prune(second.place, { keep: 1, kept: [] }, SCOPE);
    expect(await verdicts()).toEqual([second.id]);
    const { folder, node } = (await readBackups(dir, access))[0]!.parts[0]!;
    expect((await deleteParts(folder, [second.id])).freedBytes).toBe(node.bytes);
    expect([...s3.objects.keys()]).toEqual([`a b/kv/${folder.name}/EXPIRED`]);
  });

  it('frees nothing if the bucket keeps old versions', async () => {
    s3.isVersioned = true;
    const { id } = await backUp();
    const { folder, node } = (await readBackups(dir, access))[0]!.parts[0]!;
    const deleted = await deleteParts(folder, [id]);
    expect(deleted).toMatchObject({ freedBytes: 0, versionedBytes: node.bytes });
  });

  it('is spared for a restore into its own cluster that may only read', async () => {
    const [first, second] = [await backUp(), await backUp()];
    s3.fault = ({ operation }) => (operation === 'PutObject' ? DENIED : undefined);
    expect(await interruptRestore({ id: first.id })).toEqual([expect.stringContaining('--keep')]);
    s3.fault = () => undefined;
    await nodeFiles().prune(second.place, KEEP_ONE, ownScope(first.id));
    expect(await holders()).toEqual({ [first.id]: ['own'], [second.id]: undefined });
    await nodeFiles().prune(second.place, KEEP_ONE, ownScope());
    expect(await holders()).toEqual({ [second.id]: undefined });
  });

  it('is listed without a request for its segments, and restored with two for each', async () => {
    await addNamespace(cluster, 'sets', { mode: 'siblings', compression: 'snappy' });
    await addNamespace(cluster, 'docs', { compression: 'snappy' });
    const { client } = cluster.client('c1');
    const content: Content = { ...CONTENT };
    for (const namespace of ['default', 'sets', 'docs']) {
      const keys = Array.from({ length: 60 }, (_, at) => `${namespace}${at}`);
      for (const key of keys) content[key] = key;
      const pairs = keys.map((key, at) => [key, key.padEnd(at * 40)] as const);
      await cluster.run(client.putMany(pairs, { namespace }));
    }
    const { segments } = await backUp();
    s3.requests.length = 0;
    await readBackups(dir, access);
    expect(s3.requests.length).toBeLessThanOrEqual(6);
    expect(await restored()).toEqual(content);
    const reads = s3.requests.filter(({ key }) => key.endsWith('.seg'));
    expect(reads.length).toBeLessThanOrEqual(2 * segments);
  });

  it.each(['.seg', '.manifest'])('is not complete if a %s is refused', async (end) => {
    s3.fault = ({ operation, key }) =>
      operation === 'PutObject' && key.endsWith(end) ? DENIED : undefined;
    await expect(backUp()).rejects.toThrow(end);
    expect((await readBackups(dir, access)).map(({ state }) => state)).not.toContain('complete');
    s3.fault = () => undefined;
    const { id } = await backUp();
    expect(await verdicts()).toEqual([id]);
  });

  it('fails if a deletion overtakes its commit', async () => {
    s3.fault = ({ operation, key }) => {
      if (operation === 'PutObject' && key.endsWith('.manifest')) s3.objects.clear();
      return undefined;
    };
    await expect(backUp()).rejects.toThrow('was deleted during the backup');
    expect(await verdicts()).toEqual([]);
  });

  it('keeps the segments of a backup that began while a deletion stalled', async () => {
    const [first, second] = [await backUp(), await backUp()];
    const { folder } = (await readBackups(dir, access))[0]!.parts[0]!;
    const [name, manifest] = stored().filter(([key]) => key.includes(second.id))[0]!;
    s3.objects.delete(name);
    s3.fault = ({ operation, key }) => {
      if (operation === 'GetObject' && key.endsWith('.deleting')) s3.objects.set(name, manifest);
      return undefined;
    };
    await deleteParts(folder, [first.id]);
    expect(await verdicts()).toEqual([second.id]);
  });

  it('is not called damaged while the bucket refuses, and a restore keeps its progress', async () => {
    await backUp();
    s3.fault = ({ key }) => (key.endsWith('.seg') ? DENIED : undefined);
    for (const read of [verdicts, restored])
      await expect(read()).rejects.toMatchObject({ code: 'KV_CONFIG_INVALID' });
    expect(readdirSync(origin.dir).join()).toContain('kv-restore-');
  });

  it('keeps the progress of a restore if a manifest or another job meets an outage', async () => {
    await backUp();
    const outage = withBackup(origin.request({ dir, ...access }), async (source) => {
      await source.prepare([]);
      s3.fault = () => DENIED;
      // Only this much of an error reaches the first job.
      const failure = await source.read(READ).then(() => assert.fail(), failureOf);
      throw errorOf(structuredClone(failure));
    });
    await expect(outage).rejects.toThrow('.manifest');
    expect(readdirSync(origin.dir).join()).toContain('kv-restore-');
  });

  it('restores compressed namespaces of every mode, with their setting', async () => {
    const pairs = [9, 300, 600, 90_000].map((size) => [`k${size}`, 'v'.padEnd(size)] as const);
    const { client } = cluster.client('c1');
    for (const namespace of NAMESPACE_MODES) {
      await addNamespace(cluster, namespace, { mode: namespace, compression: 'snappy' });
      await cluster.run(client.putMany(pairs, { namespace }));
    }
    await backUp();
    // Only the serial proposal is stored in full.
    expect(Buffer.concat([...s3.objects.values()]).length).toBeLessThan(2 * 90_000);
    const target = await loggedCluster(3, { seed: 2 });
    await restore(target, { source: await origin.open({ dir, pieceBytes: 20_000, ...access }) });
    const reader = target.client('reader').client;
    for (const namespace of NAMESPACE_MODES) {
      const { namespaces } = target.view('n1').metadata;
      expect(namespaces.find(({ name }) => name === namespace)?.compression).toBe('snappy');
      for (const [key, value] of pairs) {
        const { values } = await target.run(reader.get(key, { namespace }));
        expect(values.map((one) => one.text())).toEqual([value]);
      }
    }
  });

  it("goes to no endpoint but the node's own", async () => {
    const other = await FakeS3.start();
    const place = { dir, name: 'n1', nodeId: '00000000000000a1', s3Endpoint: other.endpoint };
    const prepared = nodeFiles()
      .prepare(place, TRANSFER)
      .finally(() => other.close());
    await expect(prepared).rejects.toThrow('cannot choose another');
    expect([...s3.requests, ...other.requests]).toEqual([]);
  });
});

it.each([
  ['bucket', 0],
  ['bucket', 1],
  ['directory', 1],
])('a %s with %i keys gets a damaged segment again once it is verified', async (kind, keys) => {
  if (kind === 'directory') dir = join(root, 'backups');
  if (keys > 0) useKeys(newKeyLine());
  const first = await backUp();
  const [name, content] = stored()
    .filter(([one]) => one.endsWith('.seg'))
    .sort((a, b) => b[1].length - a[1].length)[0]!;
  content[content.length - 30]! ^= 1;
  if (dir !== BUCKET) writeFileSync(name, content);
  expect(await verdicts()).toEqual([expect.stringContaining('will not reuse it')]);
  const second = await backUp();
  expect(await verdicts()).toEqual([first.id, second.id]);
  expect(stored().filter(([one]) => one.endsWith('.damaged'))).toEqual([]);
});

describe.each(['bucket', 'directory'])('an encrypted backup in a %s', (kind) => {
  const [oldKey, newKey] = [newKeyLine(), newKeyLine()];

  beforeEach(() => {
    if (kind === 'directory') dir = join(root, 'backups');
    useKeys(oldKey);
  });

  it('shows no data, is incremental, and names the key that it needs', async () => {
    const { place } = await backUp();
    await cluster.put('n1', 'later', 'v');
    expect((await backUp()).copied).toBe(1);
    expect(stored().filter(([, bytes]) => /marked|default/.test(bytes.toString()))).toEqual([]);
    expect(await restored()).toEqual({ ...CONTENT, later: 'v' });
    for (const keys of [[newKey], []]) {
      useKeys(...keys);
      await expect(restored()).rejects.toThrow(`needs key ${place.keyId}`);
    }
  });

  it('names a segment that was changed or cut', async () => {
    await backUp();
    const [name, bytes] = stored().filter(([one]) => one.endsWith('.seg'))[0]!;
    const file = name.slice(name.lastIndexOf('/'));
    for (const bad of [bytes.with(-40, ~bytes[bytes.length - 40]!), bytes.subarray(0, -1)]) {
      if (kind === 'bucket') s3.objects.set(name, Buffer.from(bad));
      else writeFileSync(name, bad);
      expect((await verdicts())[0]).toContain(file);
      await expect(restored()).rejects.toThrow(new RegExp(`${file}.*--without n1`));
    }
  });

  it('needs only its own key, and expires plain backups and those of older keys', async () => {
    for (const keys of [[], [oldKey]]) {
      useKeys(...keys);
      await backUp();
    }
    useKeys(newKey, oldKey);
    const { id, place } = await backUp();
    await nodeFiles().prune(place, { keep: 1, kept: [] }, SCOPE);
    expect(stored().filter(([name]) => !name.includes(`.key-${place.keyId}/`))).toEqual([]);
    useKeys(newKey);
    expect([await verdicts(), await restored()]).toEqual([[id], CONTENT]);
  });

  it('is never plain on a node that has a key, lacks it, or had one', async () => {
    const { place } = await backUp();
    const plain = { ...place, dir: `${dir}2`, keyId: undefined };
    await expect(nodeFiles().prepare(plain, TRANSFER)).rejects.toThrow('this node encrypts');
    useKeys();
    await expect(nodeFiles().prepare(place, TRANSFER)).rejects.toThrow('needs key');
    const stranger = { ...plain, dir, nodeId: '00000000000000b2' };
    await expect(nodeFiles().prepare(stranger, TRANSFER)).rejects.toThrow('takes no plain ones');
  });
});

it('restores a moment from collected segments that have an older key', async () => {
  const keys = [newKeyLine(), newKeyLine()];
  useKeys(...keys);
  await cluster.put('n1', 'hot', 'first'.padEnd(60_000));
  await cluster.scheduler.advance(20);
  const atMs = nowOf(cluster) - 10;
  await backUp();
  const older = origin.filesOf('n1');
  await cluster.put('n1', 'hot', 'second');
  await cluster.scheduler.advance(60_000);
  useKeys(...keys.toReversed());
  const { id } = await backUp();
  expect(origin.filesOf('n1')).not.toEqual(expect.arrayContaining([...older]));
  expect(await restored({ atMs, id })).toEqual({ ...CONTENT, hot: 'first' });
});
