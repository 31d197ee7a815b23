import { lstat, readdir, rename, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { KvError } from '../../../core/errors.js';
import { trySyncDirectory } from '../files/directories.js';
import { fileFailure, unlessMissing } from './file-errors.js';
import { manifestPath, segmentFileOf, segmentPath, segmentsFolder } from './layout.js';
import { readManifests } from './read-backups.js';

export interface Deleted {
  /** Leaves out files that have another hard link, such as one in a data directory. */
  readonly freedBytes: number;
  /** Another backup's unreadable manifest. It may need any segment, so all were kept. */
  readonly blockedBy: KvError | undefined;
}

/**
 * Deletes backups from one node's folder, with the segments that no other backup lists.
 *
 * The manifests are renamed first, so an interrupted deletion leaves nothing that looks complete.
 * That also orders it with a running backup, which writes its manifest and then waits for deletions:
 * either this function sees that manifest, or the backup sees the renamed one.
 * @throws KvError KV_IO_FAILED
 */
export async function deleteParts(folder: string, ids: readonly string[]): Promise<Deleted> {
  try {
    for (const id of ids)
      for (const stage of ['pending', 'manifest'] as const)
        await unlessMissing(
          rename(manifestPath(folder, id, stage), manifestPath(folder, id, 'deleting')),
        );
    // Commands delete too, on any system. A node writes no backup where it cannot sync.
    await trySyncDirectory(folder);
    const deleted = await sweep(folder);
    for (const id of ids) await unlessMissing(unlink(manifestPath(folder, id, 'deleting')));
    return deleted;
  } catch (error) {
    throw fileFailure(`delete from ${folder}`, error);
  }
}

async function sweep(folder: string): Promise<Deleted> {
  const pool = segmentsFolder(folder);
  // List the files first, so that none can be newer than the manifests.
  const names = (await unlessMissing(readdir(pool))) ?? [];
  const needed = new Set<string>();
  for (const { stage, content } of await readManifests(folder)) {
    if (stage === 'deleting') continue;
    if (!(content instanceof KvError))
      for (const segment of content.segments) needed.add(segmentPath(folder, segment));
    else if (stage === 'manifest') return { freedBytes: 0, blockedBy: content };
  }
  let freedBytes = 0;
  for (const name of names) {
    const segment = segmentFileOf(name);
    if (segment === undefined || needed.has(join(pool, segment))) continue;
    const found = await unlessMissing(lstat(join(pool, name)));
    if (found?.isFile() !== true) continue;
    await unlessMissing(unlink(join(pool, name)));
    if (found.nlink === 1) freedBytes += found.size;
  }
  return { freedBytes, blockedBy: undefined };
}
