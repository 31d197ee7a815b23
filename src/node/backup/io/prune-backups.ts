import { rmdir } from 'node:fs/promises';
import { coversNamespaces, type ManifestHead } from '../../../core/backup/manifest.js';
import { KvError } from '../../../core/errors.js';
import type { BackupPlace, Pruned, Retention, RetentionScope } from '../../../env/backup-files.js';
import type { BackupFolder, BackupTarget } from '../../../host/backup/backup-target.js';
import { deleteParts } from '../../../host/backup/delete-parts.js';
import { draftPath, expiredPath, nodeFolder, segmentsFolder } from '../../../host/backup/layout.js';
import { readManifests, writeBytes } from '../../../host/backup/manifest-files.js';
import { fileFailure, isMissing } from '../../../host/file-errors.js';
import { asError, errorCode } from '../../../stdx/as-error.js';
import { utf8Encode } from '../../../stdx/bytes.js';

/**
 * Deletes expired backups from a node's folders, one for each key, and from those of departed nodes. A
 * scheduled backup expires once `keep` newer ones hold all its namespaces.
 * @throws KvError
 */
export async function pruneBackups(
  { place, target }: { readonly place: BackupPlace; readonly target: BackupTarget },
  retention: Retention,
  scope: RetentionScope,
): Promise<Pruned> {
  const folder = target.folder(nodeFolder('', place));
  const own = await target.folders([place]);
  let rule = ruleOf(await scheduledIn(own), retention, scope);
  // Only a backup whose whole manifest is intact may replace an older one.
  if (rule.expired.length > 0) rule = ruleOf(await scheduledIn(own, true), retention, scope);
  const { expired, isExpired, keptFromMs } = rule;
  if (expired.length > 0)
    await writeBytes(folder, expiredPath(folder.name), utf8Encode(`${expired.join('\n')}\n`)).catch(
      (error: unknown) => {
        // The note only explains the missing parts, and a full disk needs the deletion most.
        if (!['ENOSPC', 'EDQUOT'].includes(errorCode(asError(error).cause)))
          throw fileFailure(`write to ${folder.path}`, error);
      },
    );
  await remove(folder, expired);
  const ids = new Set(expired);
  for (const left of await target.folders([place, ...scope.departed]))
    if (left.name !== folder.name) for (const id of await pruneLeft(left, isExpired)) ids.add(id);
  return { ids: [...ids], keptFromMs };
}

type Scheduled = ManifestHead & { readonly isFinished: boolean };

interface Rule {
  readonly keptFromMs: number;
  readonly isExpired: (backup: ManifestHead) => boolean;
  /** The ids in the node's own folders. */
  readonly expired: readonly string[];
}

function ruleOf(
  scheduled: readonly Scheduled[],
  { keep, kept }: Retention,
  scope: RetentionScope,
): Rule {
  const { namespaces } = scope;
  const own = scheduled.filter(({ isFinished }) => isFinished);
  const times = own.filter((one) => coversNamespaces(one, namespaces)).map(({ upToMs }) => upToMs);
  const keptFromMs = Math.max(scope.keptFromMs, times.sort((a, b) => b - a)[keep - 1] ?? 0);
  const isExpired = (backup: ManifestHead): boolean =>
    backup.upToMs < keptFromMs &&
    !kept.includes(backup.id) &&
    (namespaces.length === 0 || backup.namespaces.every((name) => namespaces.includes(name)));
  return { keptFromMs, isExpired, expired: own.filter(isExpired).map(({ id }) => id) };
}

/** On a shared mount several nodes may do this at once, so the folder may vanish at any step. */
async function pruneLeft(
  folder: BackupFolder,
  isExpired: Rule['isExpired'],
): Promise<readonly string[]> {
  try {
    const scheduled = await scheduledIn([folder]);
    const ids = scheduled.filter(isExpired).map(({ id }) => id);
    if (ids.length === 0) return ids;
    await remove(folder, ids);
    if (ids.length === scheduled.length)
      await folder.store.remove([expiredPath(folder.name), draftPath(folder.name)]);
    if (folder.isDirectory)
      for (const path of [segmentsFolder(folder.path), folder.path]) await removeIfEmpty(path);
    return ids;
  } catch (error) {
    if (isMissing(error instanceof KvError ? error.cause : error)) return [];
    throw fileFailure(`delete from ${folder.path}`, error);
  }
}

async function removeIfEmpty(path: string): Promise<void> {
  await rmdir(path).catch((error: unknown) => {
    if (!['ENOTEMPTY', 'EEXIST', 'ENOENT'].includes(errorCode(error))) throw error;
  });
}

async function scheduledIn(
  folders: readonly BackupFolder[],
  checksAll = false,
): Promise<readonly Scheduled[]> {
  const files = await Promise.all(folders.map((folder) => readManifests(folder, checksAll)));
  return files
    .flat()
    .flatMap(({ stage, head }) =>
      head instanceof KvError || !head.isScheduled
        ? []
        : { isFinished: stage === 'manifest', ...head },
    );
}

async function remove(folder: BackupFolder, ids: readonly string[]): Promise<void> {
  if (ids.length === 0) return;
  const { blockedBy } = await deleteParts(folder, ids);
  if (blockedBy !== undefined) throw blockedBy;
}
