import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { writeViaDraft } from '../draft-file.js';
import { unlessMissing } from '../file-errors.js';

/** Lists the backup directories on the data disk, one on each line. Only figures depend on it. */
const FILE = 'BACKUP-DIRS';
const MAX_DIRS = 1000;

export async function knownBackupDirs(dataDir: string): Promise<readonly string[]> {
  const text = (await unlessMissing(readFile(join(dataDir, FILE), 'utf8'))) ?? '';
  return text.split('\n').filter((line) => line.startsWith('/'));
}

/** Adds a directory if it is on the data disk, and forgets those that are gone. */
export async function noteBackupDir(dataDir: string, dir: string): Promise<void> {
  if ((await stat(dir)).dev !== (await stat(dataDir)).dev) return;
  const known = await knownBackupDirs(dataDir);
  if (known.includes(dir)) return;
  const dirs: string[] = [];
  for (const one of [...known, dir].slice(-MAX_DIRS))
    if (await stat(one).then(Boolean, () => false)) dirs.push(one);
  const text = `${dirs.join('\n')}\n`;
  await writeViaDraft(join(dataDir, FILE), { sync: 'never' }, (file) => file.writeFile(text));
}
