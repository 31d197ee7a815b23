import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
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
    const { totalBytes } = await volumeOf(folder);
    await writeFile(path, `${totalBytes} ${BigInt(Math.ceil(reserveBytes))}\n`, {
      mode: PRIVATE_FILE,
    });
  }
}

/** Returns the reserve that a folder's node has noted. A note that was copied to a disk of another size does not count. */
export async function notedReserve(folder: string): Promise<number | undefined> {
  const note = await readFile(reservePath(folder), 'utf8').catch((error: unknown) => {
    if (NO_NOTE.includes(errorCode(error))) return '';
    throw error;
  });
  const [, totalBytes, reserveBytes] = /^(\d+) (\d+)\n$/.exec(note) ?? [];
  if (reserveBytes === undefined) return undefined;
  const isSameDisk = Number(totalBytes) === (await volumeOf(folder)).totalBytes;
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
