import { readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errorCode } from '../../stdx/as-error.js';
import { volumeOf } from '../volume.js';
import { parseFolderName, PRIVATE_FILE, reservePath } from './layout.js';

/** A folder with one of these errors has no note that this node could use. */
const NO_NOTE = ['ENOENT', 'ENOTDIR', 'EACCES'];

/**
 * Tells the other nodes that write to a backup directory that it lies on this node's data disk, and
 * what they must leave free. Without `reserveBytes`, it withdraws the note.
 */
export async function noteReserve(folder: string, reserveBytes: number | undefined): Promise<void> {
  const path = reservePath(folder);
  if (reserveBytes === undefined) await rm(path, { force: true });
  else {
    const { dev, totalBytes } = await diskOf(folder);
    await writeFile(path, `${dev} ${totalBytes} ${BigInt(Math.ceil(reserveBytes))}\n`, {
      mode: PRIVATE_FILE,
    });
  }
}

/**
 * Returns the reserve that a folder's node has noted, unless the note was copied from another disk.
 * A network mount has another device number, and the size of some file systems drifts, so either may match.
 */
export async function notedReserve(folder: string): Promise<number | undefined> {
  const note = await readFile(reservePath(folder), 'utf8').catch((error: unknown) => {
    if (NO_NOTE.includes(errorCode(error))) return '';
    throw error;
  });
  const [, dev, totalBytes, reserveBytes] = /^(\d+) (\d+) (\d+)\n$/.exec(note) ?? [];
  if (reserveBytes === undefined) return undefined;
  const disk = await diskOf(folder);
  const isSameDisk = dev === disk.dev || Number(totalBytes) === disk.totalBytes;
  return isSameDisk ? Number(reserveBytes) : undefined;
}

/** Returns the largest reserve of the nodes whose data disk holds a backup directory, if there are any. */
export async function largestReserve(dir: string): Promise<number | undefined> {
  let largest: number | undefined;
  for (const name of await readdir(dir)) {
    const bytes = parseFolderName(name) && (await notedReserve(join(dir, name)));
    if (bytes !== undefined) largest = Math.max(bytes, largest ?? 0);
  }
  return largest;
}

async function diskOf(
  path: string,
): Promise<{ readonly dev: string; readonly totalBytes: number }> {
  const { dev } = await stat(path, { bigint: true });
  return { dev: String(dev), totalBytes: (await volumeOf(path)).totalBytes };
}
