import { createHash, randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { BackupJobView } from '../../../src/core/backup/backup-views.js';
import { versionOfRestore } from '../../../src/core/backup/restore-state.js';
import { formatVersion } from '../../../src/core/version/version.js';
import { segmentPath } from '../../../src/host/backup/layout.js';
import { readBackups, readSegments } from '../../../src/host/backup/read-backups.js';
import { assert } from '../../../src/stdx/assert.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage, type CommandEnd } from '../../support/processes/stage.js';

const VALUE_BYTES = 900_000;
const stage = new Stage();
const [links, copies] = [join(stage.dir, 'new/links'), join(stage.dir, 'copies')];
const fresh = new Stage();
/** The digest of each value that the cluster holds. */
const written = new Map<string, string>();
let cluster: RealCluster;
let target: RealCluster;

beforeAll(async () => {
  cluster = await RealCluster.start(stage, 3);
  await write('large', randomBytes(VALUE_BYTES));
});

afterAll(() => Promise.all([stage.clear(), fresh.clear()]));

const digestOf = (value: Uint8Array): string => createHash('sha256').update(value).digest('hex');

/** Puts a value on all nodes, or deletes the key. */
async function write(key: string, value: Uint8Array | undefined): Promise<void> {
  const client = cluster.client();
  if (value === undefined) {
    await client.delete(key, { level: 'all', timeoutMs: 60_000 });
    written.delete(key);
  } else {
    await client.put(key, value, { level: 'all', timeoutMs: 60_000 });
    written.set(key, digestOf(value));
  }
  await client.close();
}

const offline = (...args: string[]): Promise<CommandEnd> => stage.command(['backup', ...args]);
const online = (...args: string[]): Promise<CommandEnd> =>
  offline(...args, '-e', cluster.endpoints());

it('continues a slow copy after its driver is killed, and keeps it when it is cancelled', async () => {
  const slow = join(stage.dir, 'slow');
  for (let key = 0; key < 12; key++) await write(`k${key}`, randomBytes(VALUE_BYTES));
  const started = await online(
    'create',
    links,
    '--to',
    slow,
    '--rate',
    '64KiB',
    '--detach',
    '--json',
  );
  const { id, driver } = (JSON.parse(started.stdout) as { result: BackupJobView }).result;
  const copied = (): number =>
    readdirSync(slow, { recursive: true, encoding: 'utf8' })
      .filter((name) => name.startsWith(`${driver}-`) && name.includes('.seg'))
      .reduce((sum, name) => sum + statSync(join(slow, name)).size, 0);
  await expect.poll(copied, { timeout: 30_000 }).toBeGreaterThan(0);
  await cluster.node(driver).process.kill();
  const before = copied();
  await cluster.startNode(driver);
  await expect.poll(copied, { timeout: 30_000 }).toBeGreaterThan(before);
  await cluster.settled();
  expect((await online('cancel')).stdout).toContain(`cancelled backup ${id}`);
  await expect.poll(() => readBackups(links), { timeout: 30_000 }).toEqual([]);
  expect(await readBackups(slow)).toMatchObject([{ id, state: 'unfinished' }]);
});

it('serves a running backup as a job', async () => {
  const job = (...args: string[]): Promise<CommandEnd> =>
    stage.command(['job', ...args, '-e', cluster.endpoints()]);
  await online('create', links, '--to', join(stage.dir, 'job'), '--rate', '64KiB', '--detach');
  const [, id = ''] = /^(\S+) +backup +running/m.exec((await job('list')).stdout) ?? [];
  expect((await job('cancel', id)).stdout).toMatch(`${id} cancelled`);
  await expect.poll(() => readBackups(links), { timeout: 30_000 }).toEqual([]);
});

it('copies each segment once', async () => {
  const copiesValue = async (): Promise<readonly boolean[]> => {
    const { stdout } = await online('create', links, '--to', copies, '--json');
    const { result } = JSON.parse(stdout) as { result: BackupJobView };
    return result.parts.map(({ copiedBytes }) => copiedBytes > VALUE_BYTES);
  };
  expect(await copiesValue()).toEqual([true, true, true]);
  await write('latest', randomBytes(10));
  await write('k0', undefined);
  expect(await copiesValue()).toEqual([false, false, false]);
});

it('runs a schedule, and shows it in the status and the audit log', async () => {
  expect((await online('schedule', links, '--every', '300d', '--at', '02:30')).code).toBe(0);
  const { backup } = await cluster.until('n1', (status) => status.backup?.last !== undefined);
  expect(new Date(backup?.nextAtMs ?? 0).toISOString()).toContain('T02:30:00');
  const { stdout } = await stage.command(['status', '-e', cluster.endpoints()]);
  expect(stdout).toMatch(/^backup: last \S+ ago, next in /m);
  const folders = ['n1', 'n2', 'n3'].map((name) => join(stage.dir, name, 'audit'));
  const audited = (): string =>
    folders
      .flatMap((folder) =>
        readdirSync(folder).map((name) => readFileSync(join(folder, name), 'utf8')),
      )
      .join('');
  await expect.poll(audited).toMatch(new RegExp(`backup\\.create.*${backup?.last?.id ?? '?'}`));
});

it('says what a backup without a node covers', async () => {
  await cluster.node('n3').process.kill();
  const { stdout, stderr } = await online('create', links);
  expect(stdout).toContain('every quorum write acknowledged before');
  expect(stderr).toContain('leaves out 1 node (n3 ');
});

it('lists, deletes and verifies backups when the cluster and its disks are gone', async () => {
  for (const node of cluster.running()) await node.process.kill();
  for (const name of ['n1', 'n2', 'n3']) rmSync(join(stage.dir, name), { recursive: true });
  const backups = await readBackups(copies);
  const [older, newer] = [backups[0]!, backups[1]!];
  expect((await offline('delete', copies, older.id)).code).toBe(7);
  expect((await offline('delete', copies, older.id, '--yes')).code).toBe(0);
  expect((await offline('list', copies, '--no-header')).stdout).toMatch(
    new RegExp(`^${newer.id} +complete .* 3/3 .*\n$`),
  );
  expect((await offline('verify', copies)).code).toBe(0);
});

it('restores the newer backup in full after the older one is deleted', async () => {
  target = await RealCluster.start(fresh, 1);
  const restore = ['restore', copies, '-e', target.endpoints(), '--timeout', '60s'];
  expect((await fresh.json(restore)).document.error).toBeUndefined();
  const client = target.client();
  const restored = new Map<string, string>();
  for await (const entry of client.scan()) restored.set(entry.keyText(), digestOf(entry.value));
  await client.close();
  expect(restored).toEqual(written);
});

it('serves an unfinished restore as a job', async () => {
  const kv = (...args: string[]): Promise<CommandEnd> =>
    fresh.command([...args, '-e', target.endpoints()]);
  const client = target.client();
  const { namespaces, epoch } = await client.namespaces();
  const { id: namespaceId, restore: done } = namespaces[0]!;
  assert(done !== undefined, 'the finished restore is recorded');
  const version = formatVersion({ ...versionOfRestore(done), writerLo: 1 });
  // This is all that the cluster knows of a restore that was killed.
  const begin = { ...done, version, step: 'begin', namespaceIds: [namespaceId], worker: 1, epoch };
  await client.askAny(async ({ restore }, ms) => await restore?.change(begin, ms));
  const [, id = ''] = /^(\S+) +restore +unfinished/m.exec((await kv('job', 'list')).stdout) ?? [];
  expect((await kv('job', 'cancel', id, '--yes')).stdout).toMatch(`${id} cancelled`);
  expect((await client.namespaces()).namespaces[0]?.restore).toBeUndefined();
  await client.close();
});

it('finds a corrupt record in a backup', async () => {
  const part = (await readBackups(copies))[0]!.parts[0]!;
  const path = segmentPath(part.folder.path, (await readSegments(part))[0]!);
  writeFileSync(path, readFileSync(path).fill(0, 500_000, 500_100));
  const { code, stdout } = await offline('verify', copies);
  expect(stdout).toContain(`${path} has a corrupt record`);
  expect(code).toBe(74);
});
