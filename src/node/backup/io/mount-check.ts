import { readdir, readFile, realpath, stat } from 'node:fs/promises';
import { dirname, join, relative, sep } from 'node:path';
import { KvError } from '../../../core/errors.js';
import type { Clock } from '../../../env/clock.js';
import { pause } from '../../../env/pause.js';
import { isOpenToOthers } from '../../../host/directories.js';
import { writeViaDraft } from '../../../host/draft-file.js';
import { unlessMissing } from '../../../host/file-errors.js';

/** Has a line for each backup directory: its path, a tab, and the mount point that it was on. */
const FILE = 'BACKUP-MOUNTS';
const MAX_DIRS = 1000;
/** Another node on this host may be creating the same path, one directory at a time. */
const SECOND_LOOK_MS = 1000;

/**
 * Refuses a backup directory that has left the mount on which this node last found it, and notes
 * the mount of any other. A directory may move to a mount inside the former one.
 * @throws KvError KV_IO_FAILED, or a system error
 */
export async function checkMount(dir: string, dataDir: string): Promise<void> {
  const path = join(dataDir, FILE);
  const lines = ((await unlessMissing(readFile(path, 'utf8'))) ?? '').split('\n').filter(Boolean);
  const known = lines.find((line) => line.startsWith(`${dir}\t`));
  const former = known?.slice(dir.length + 1);
  const mount = await mountOf(await nearestExisting(dir));
  if (mount === former) return;
  if (former !== undefined && relative(former, mount).split(sep)[0] === '..')
    throw new KvError(
      'KV_IO_FAILED',
      `${dir} is no longer on the mount ${former}: mount it again, or delete ${path} if it has moved for good`,
    );
  const kept = [...lines.filter((line) => line !== known), `${dir}\t${mount}`].slice(-MAX_DIRS);
  await writeViaDraft(path, { sync: 'always' }, (file) => file.writeFile(`${kept.join('\n')}\n`));
}

/**
 * Refuses to create a directory inside an empty one on the data disk or the system's disk, because
 * that is how a mount point looks without its mount. A private one, as from `mktemp -d`, is none.
 * @throws KvError KV_IO_FAILED, or a system error
 */
export async function refuseBareMountPoint(
  dir: string,
  { dataDir, clock }: { readonly dataDir: string; readonly clock: Clock },
): Promise<void> {
  if ((await unlessMissing(stat(dir))) !== undefined) return;
  const parent = await nearestExisting(dir);
  if (!(await isOpenToOthers(parent))) return;
  const local = await Promise.all([dataDir, sep].map(deviceOf));
  const isEmpty = async (): Promise<boolean> => (await readdir(parent)).length === 0;
  if (!local.includes(await deviceOf(parent)) || !(await isEmpty())) return;
  await pause(clock, SECOND_LOOK_MS);
  if (!(await isEmpty())) return;
  throw new KvError(
    'KV_IO_FAILED',
    `${parent} is empty and nothing is mounted on it: mount it, or create ${dir} to keep the copy on this node's own disk`,
  );
}

async function nearestExisting(path: string): Promise<string> {
  return (await unlessMissing(realpath(path))) ?? (await nearestExisting(dirname(path)));
}

async function mountOf(real: string): Promise<string> {
  const parent = dirname(real);
  const isMount = parent === real || (await deviceOf(parent)) !== (await deviceOf(real));
  return isMount ? real : await mountOf(parent);
}

async function deviceOf(path: string): Promise<number> {
  return (await stat(path)).dev;
}
