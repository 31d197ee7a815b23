import { rmdir } from 'node:fs/promises';
import { coversNamespaces, type BackupSummary } from '../../../core/backup/manifest.js';
import { KvError } from '../../../core/errors.js';
import type { BackupPlace, Pruned, Retention, RetentionScope } from '../../../env/backup-files.js';
import { deleteParts } from './delete-parts.js';
import { fileFailure, systemCode } from './file-errors.js';
import { nodeFolder, segmentsFolder } from './layout.js';
import { readManifests } from './read-backups.js';

/**
 * Deletes expired backups from a node's folder, and from the folders of departed nodes beside it. A
 * scheduled backup expires once `keep` newer ones hold all its namespaces.
 * @throws KvError
 */
export async function pruneBackups(
  place: BackupPlace,
  { keep, kept }: Retention,
  scope: RetentionScope,
): Promise<Pruned> {
  const { namespaces, departed } = scope;
  const folder = nodeFolder(place.dir, place);
  const own = (await scheduledIn(folder)).filter(({ isFinished }) => isFinished);
  const times = own.filter((one) => coversNamespaces(one, namespaces)).map(({ upToMs }) => upToMs);
  const keptFromMs = Math.max(scope.keptFromMs, times.sort((a, b) => b - a)[keep - 1] ?? 0);
  const isExpired = (backup: BackupSummary): boolean =>
    backup.upToMs < keptFromMs &&
    !kept.includes(backup.id) &&
    (namespaces.length === 0 || backup.namespaces.every((name) => namespaces.includes(name)));
  const ids = [...(await remove(folder, own.filter(isExpired)))];
  for (const node of departed)
    ids.push(...(await pruneLeft(nodeFolder(place.dir, node), isExpired)));
  return { ids: [...new Set(ids)], keptFromMs };
}

/** On a shared mount all nodes do this at once, so the folder may vanish at any step. */
async function pruneLeft(
  folder: string,
  isExpired: (backup: BackupSummary) => boolean,
): Promise<readonly string[]> {
  try {
    const ids = await remove(folder, (await scheduledIn(folder)).filter(isExpired));
    if (ids.length > 0)
      for (const path of [segmentsFolder(folder), folder]) await removeIfEmpty(path);
    return ids;
  } catch (error) {
    if (systemCode(error instanceof KvError ? error.cause : error) === 'ENOENT') return [];
    throw fileFailure(`delete from ${folder}`, error);
  }
}

async function removeIfEmpty(path: string): Promise<void> {
  await rmdir(path).catch((error: unknown) => {
    if (!['ENOTEMPTY', 'EEXIST', 'ENOENT'].includes(systemCode(error))) throw error;
  });
}

async function scheduledIn(
  folder: string,
): Promise<readonly (BackupSummary & { readonly isFinished: boolean })[]> {
  return (await readManifests(folder)).flatMap(({ stage, content }) =>
    content instanceof KvError || !content.summary.isScheduled
      ? []
      : { isFinished: stage === 'manifest', ...content.summary },
  );
}

async function remove(
  folder: string,
  backups: readonly BackupSummary[],
): Promise<readonly string[]> {
  const ids = backups.map(({ id }) => id);
  if (ids.length === 0) return ids;
  const { blockedBy } = await deleteParts(folder, ids);
  if (blockedBy !== undefined) throw blockedBy;
  return ids;
}
