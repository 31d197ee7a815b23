import { readdirSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { manifestPath } from '../../../src/node/io/backup/layout.js';
import { BackupDir, loggedCluster } from './backup-dir.js';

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
    expect(await (await backups.open()).read(0, () => undefined)).toMatchObject({
      namespaces: [{ keys: 0, unreadable: 1 }],
      corrupt: NODES.map((node) => ({ node, values: 1 })),
    });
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
