import { readdirSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { manifestPath } from '../../../src/host/backup/layout.js';
import { withBackup, type BackupRequest } from '../../../src/restore/io/open-backup.js';
import {
  addNamespace,
  BackupDir,
  loggedCluster,
  nowOf,
  READ,
} from '../../support/restore/backup-dir.js';

const NODES = ['n1', 'n2', 'n3'];
const CONTENT = { 'default/the-key': 'the-value' };

async function backedUp(): Promise<BackupDir> {
  const cluster = await loggedCluster(3);
  for (const value of ['older', 'the-value'])
    await cluster.execute('n1', { kind: 'put', key: 'the-key', value, level: 'all' });
  const backups = new BackupDir(cluster);
  backups.take();
  return backups;
}

it('leaves the lock of a rolling restart out of a restore', async () => {
  const cluster = await loggedCluster(1);
  await addNamespace(cluster, 'kv-restart.node.1.m-1.0');
  const backups = new BackupDir(cluster);
  backups.take();
  const { namespaces } = await (await backups.open()).read(READ);
  expect(namespaces.map(({ namespace }) => namespace.name)).toEqual(['default']);
});

describe('a damaged backup', () => {
  const damages: readonly (readonly [string, RegExp, (backups: BackupDir) => void])[] = [
    [
      'a damaged frame',
      /\.seg is damaged at byte \d+/,
      (backups) => backups.damage('n2', 'the-key'),
    ],
    [
      'a missing segment',
      /\.seg: it does not exist/,
      (backups) => rmSync(backups.filesOf('n2')[0]!),
    ],
    [
      'a short segment',
      /\.seg has only 30 of its/,
      (backups) => truncateSync(backups.filesOf('n2')[0]!, 30),
    ],
    [
      'a missing part',
      /lacks the data of n2/,
      (backups) => rmSync(backups.folderOf('n2'), { recursive: true }),
    ],
  ];

  it.each(damages)('names %s, and is restored without that node', async (_, cause, damage) => {
    const backups = await backedUp();
    damage(backups);
    const refused = backups.content();
    await expect(refused).rejects.toMatchObject({ code: 'KV_BACKUP_DAMAGED' });
    await expect(refused).rejects.toThrow(new RegExp(`^.*${cause.source}.*--without n2$`));
    expect(await backups.content({ without: ['n2'] })).toEqual(CONTENT);
  });

  it('needs consent to go on without a majority of the replicas', async () => {
    const backups = await backedUp();
    const without = ['n1', 'n2'];
    await expect(backups.content({ without })).rejects.toThrow(/100% of default.*--accept-loss/);
    expect(await backups.content({ without, acceptsLoss: true })).toEqual(CONTENT);
  });

  it('takes a corrupt value from another replica, and never an older value instead', async () => {
    const backups = await backedUp();
    for (const name of NODES) {
      expect(await backups.content()).toEqual(CONTENT);
      backups.damage(name, 'the-value');
    }
    expect(await (await backups.open()).read(READ)).toMatchObject({
      namespaces: [{ whole: { keys: 0, unreadable: 1 } }],
      corrupt: NODES.map((node) => ({ node, values: 1 })),
    });
  });
});

describe('the temporary files', () => {
  const left = ({ dir }: BackupDir): string[] =>
    readdirSync(dir).filter((name) => name.startsWith('kv-'));

  /** Reads the backup, then ends with `failure`. Returns the steps that it went through. */
  async function stepsOf(request: BackupRequest, failure?: Error): Promise<readonly string[]> {
    const steps = new Set<string>();
    const reading = withBackup(request, async (source) => {
      await source.prepare([]);
      await source.read({ ...READ, onProgress: (step) => steps.add(step) });
      if (failure !== undefined) throw failure;
      source.complete();
    });
    await (failure === undefined ? reading : expect(reading).rejects.toBe(failure));
    return [...steps];
  }

  it('stay for the next run if the cluster is away, and go if the restore is refused or complete', async () => {
    const backups = await backedUp();
    const request = backups.request();
    await stepsOf(request, new KvError('KV_RESTORE_REFUSED', 'occupied'));
    expect(left(backups)).toEqual([]);
    expect(await stepsOf(request, new KvError('KV_UNREACHABLE', 'away'))).toEqual([
      'reading',
      'merging',
    ]);
    expect(await stepsOf(request)).toEqual([]);
    expect(left(backups)).toEqual([]);
  });

  it('refuse a worker with other options, and go with the last worker of a dry run', async () => {
    const backups = await backedUp();
    const older = (await backups.open()).id;
    backups.take();
    const enter = (worker: number, workers: number, id?: string): Promise<string> => {
      const share = { worker, workers, job: 0, jobs: 1 };
      return withBackup(backups.request({ share, id, dryRun: true }), (source) =>
        source.prepare([]),
      );
    };
    await enter(1, 2);
    await expect(enter(2, 3)).rejects.toThrow('a restore with 2 workers, not 3 workers');
    await expect(enter(2, 2, older)).rejects.toThrow(`, not backup ${older}`);
    expect(left(backups)).toEqual(['kv-restore-workers']);
    await enter(2, 2);
    expect(left(backups)).toEqual([]);
  });
});

describe('choosing a backup', () => {
  it('passes over an unfinished one with a warning, but not over another format', async () => {
    const backups = await backedUp();
    const id = backups.take();
    const folders = NODES.map((name) => backups.folderOf(name));
    for (const folder of folders)
      renameSync(manifestPath(folder, id, 'manifest'), manifestPath(folder, id, 'pending'));
    expect((await backups.open()).warnings).toEqual([
      expect.stringContaining(`${id}, is unfinished`),
    ]);
    await expect(backups.open({ id })).rejects.toThrow('is unfinished');
    const newer = backups.take();
    for (const folder of folders)
      writeFileSync(manifestPath(folder, newer, 'manifest'), '{"kvBackup":2}\n');
    await expect(backups.open()).rejects.toMatchObject({ code: 'KV_FORMAT_UNKNOWN' });
  });

  it('is left to the user if the newest lacks a namespace that another has', async () => {
    const cluster = await loggedCluster(1);
    await addNamespace(cluster, 'orders');
    const backups = new BackupDir(cluster);
    const first = backups.take(['orders']);
    expect((await backups.open()).id).toBe(first);
    const [full, limited] = [backups.take(), backups.take(['orders'])];
    for (const namespaces of [[], ['default', 'orders']])
      await expect(backups.open({ namespaces })).rejects.toThrow(`which backup ${full} has`);
    const requests = [{ namespaces: ['orders'] }, { namespaces: ['default'] }, { id: limited }];
    const ids: string[] = [];
    for (const request of [...requests, { atMs: nowOf(cluster) }])
      ids.push((await backups.open(request)).id);
    expect(ids).toEqual([limited, full, limited, full]);
  });

  it('names a wrong directory, namespace or node, and leaves no temporary files', async () => {
    const backups = await backedUp();
    const nowhere = join(backups.dir, 'nowhere');
    await expect(backups.open({ dir: nowhere })).rejects.toThrow('it does not exist');
    await expect(backups.open({ dir: backups.folderOf('n1') })).rejects.toThrow('holds no backup');
    await expect(backups.open({ tempDir: nowhere })).rejects.toThrow('--temp-dir');
    await expect(backups.open({ namespaces: ['x'] })).rejects.toThrow(
      'no namespace "x"; it has default',
    );
    await expect(backups.open({ without: ['n9'] })).rejects.toThrow('it has n1 n2 n3');
    await backups.open();
    expect(readdirSync(backups.dir)).toHaveLength(NODES.length);
  });
});
