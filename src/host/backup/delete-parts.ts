import { lstat, rename, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { KvError } from '../../core/errors.js';
import { trySyncDirectory } from '../directories.js';
import { fileFailure, unlessMissing } from '../file-errors.js';
import { COPY_SUFFIX, manifestPath, segmentFileOf, segmentsFolder } from './layout.js';
import { readManifests, readSegmentList } from './manifest-files.js';
import { eachFileName, poolNames } from './segment-pool.js';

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
  await markDeleting(folder, ids);
  try {
    const deleted = await sweep(folder);
    for (const id of ids) await unlessMissing(unlink(manifestPath(folder, id, 'deleting')));
    return deleted;
  } catch (error) {
    throw fileFailure(`delete from ${folder}`, error);
  }
}

/** Takes the first step of `deleteParts`, which is quick. @throws KvError KV_IO_FAILED */
export async function markDeleting(folder: string, ids: readonly string[]): Promise<void> {
  try {
    for (const id of ids)
      for (const stage of ['pending', 'manifest'] as const)
        await unlessMissing(
          rename(manifestPath(folder, id, stage), manifestPath(folder, id, 'deleting')),
        );
    // Commands delete too, on any system. A node writes no backup where it cannot sync.
    await trySyncDirectory(folder);
  } catch (error) {
    throw fileFailure(`delete from ${folder}`, error);
  }
}

/**
 * Returns the segment files that no manifest lists, or the damage of a finished manifest, which may
 * need any of them. It reads one manifest at a time.
 * @param ignoredId a backup whose unfinished manifest does not count
 */
export async function unlistedFiles(
  folder: string,
  ignoredId?: string,
): Promise<readonly string[] | KvError> {
  // List the files first, so that none can be newer than the manifests.
  const names = await poolNames(folder);
  for (const file of await readManifests(folder)) {
    if (file.stage === 'deleting' || (file.stage === 'pending' && file.id === ignoredId)) continue;
    const segments =
      file.head instanceof KvError
        ? file.head
        : ((await readSegmentList(file)) ??
          (await readSegmentList({ ...file, stage: 'manifest' })));
    if (!(segments instanceof KvError))
      await eachFileName(segments ?? [], (name) => {
        names.delete(name);
        if (file.stage === 'pending') names.delete(`${name}${COPY_SUFFIX}`);
      });
    else if (file.stage === 'manifest') return segments;
  }
  return [...names].filter((name) => segmentFileOf(name) !== undefined);
}

async function sweep(folder: string): Promise<Deleted> {
  const names = await unlistedFiles(folder);
  if (names instanceof KvError) return { freedBytes: 0, blockedBy: names };
  let freedBytes = 0;
  for (const name of names) {
    const path = join(segmentsFolder(folder), name);
    const found = await unlessMissing(lstat(path));
    if (found?.isFile() !== true) continue;
    await unlessMissing(unlink(path));
    if (found.nlink === 1) freedBytes += found.size;
  }
  return { freedBytes, blockedBy: undefined };
}
