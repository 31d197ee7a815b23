import { lstat } from 'node:fs/promises';
import { KvError } from '../../core/errors.js';
import { trySyncDirectory } from '../directories.js';
import { fileFailure, unlessMissing } from '../file-errors.js';
import type { BackupFolder } from './backup-target.js';
import {
  COPY_SUFFIX,
  DAMAGED_SUFFIX,
  manifestPath,
  segmentFileOf,
  segmentsFolder,
} from './layout.js';
import { listManifests, moveManifest, readManifests, readSegmentList } from './manifest-files.js';
import { eachFileName, listPool, type Pool } from './segment-pool.js';

const REMOVED_AT_ONCE = 100;

export interface Deleted {
  /** Leaves out files that have another hard link, such as one in a data directory. */
  readonly freedBytes: number;
  /** What a bucket with versioning keeps of the deleted objects. It is not freed. */
  readonly versionedBytes: number;
  /** Another backup's unreadable manifest. It may need any segment, so all were kept. */
  readonly blockedBy: KvError | undefined;
}

/**
 * Deletes backups from one node's folder, with the segments that no other backup lists.
 *
 * The manifests are moved first, so an interrupted deletion leaves nothing that looks complete.
 * That also orders it with a running backup, which writes its manifest and then waits for deletions:
 * either this function sees that manifest, or the backup sees the moved one.
 * @throws KvError KV_IO_FAILED
 */
export async function deleteParts(folder: BackupFolder, ids: readonly string[]): Promise<Deleted> {
  await markDeleting(folder, ids);
  try {
    const deleted = await sweep(folder);
    await folder.store.remove(ids.map((id) => manifestPath(folder.name, id, 'deleting')));
    return deleted;
  } catch (error) {
    throw fileFailure(`delete from ${folder.path}`, error);
  }
}

/** Takes the first step of `deleteParts`, which is quick. @throws KvError KV_IO_FAILED */
export async function markDeleting(folder: BackupFolder, ids: readonly string[]): Promise<void> {
  try {
    for (const id of ids)
      for (const stage of ['pending', 'manifest'] as const)
        await moveManifest({ folder, id, stage }, 'deleting');
    // Commands delete too, on any system. A node writes no backup where it cannot sync.
    if (folder.isDirectory) await trySyncDirectory(folder.path);
  } catch (error) {
    throw fileFailure(`delete from ${folder.path}`, error);
  }
}

/**
 * Returns the segment files that no manifest lists, or the damage of a finished manifest, which may
 * need any of them. It reads one manifest at a time.
 * @param ignoredId a backup whose unfinished manifest does not count
 */
export async function unlistedFiles(
  folder: BackupFolder,
  ignoredId?: string,
): Promise<Pool | KvError> {
  // List the files first, so that none can be newer than the manifests.
  const names = await listPool(folder);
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
        names.delete(`${name}${DAMAGED_SUFFIX}`);
        if (file.stage === 'pending') names.delete(`${name}${COPY_SUFFIX}`);
      });
    else if (file.stage === 'manifest') return segments;
  }
  return new Map([...names].filter(([name]) => segmentFileOf(name) !== undefined));
}

async function sweep(
  folder: BackupFolder,
  sums = { freedBytes: 0, versionedBytes: 0 },
): Promise<Deleted> {
  const known = new Set((await listManifests(folder)).map(({ id }) => id));
  const pool = await unlistedFiles(folder);
  if (pool instanceof KvError) return { blockedBy: pool, ...sums };
  for (const left = [...pool]; left.length > 0;) {
    // A backup takes a deletion that stalls to have crashed, and reuses its segments.
    if ((await listManifests(folder)).some(({ id }) => !known.has(id)))
      return await sweep(folder, sums);
    const unused: string[] = [];
    let unusedBytes = 0;
    for (const [file, bytes] of left.splice(-REMOVED_AT_ONCE)) {
      const name = `${segmentsFolder(folder.name)}/${file}`;
      const path = folder.store.locate(name);
      const found = folder.isDirectory ? await unlessMissing(lstat(path)) : undefined;
      if (found?.isFile() === false) continue;
      unusedBytes += bytes ?? (found?.nlink === 1 ? found.size : 0);
      unused.push(name);
    }
    const { keepsVersions } = await folder.store.remove(unused);
    sums[keepsVersions ? 'versionedBytes' : 'freedBytes'] += unusedBytes;
  }
  return { blockedBy: undefined, ...sums };
}
