import { rm, rmdir, writeFile } from 'node:fs/promises';
import { coversNamespaces, type ManifestHead } from '../../../core/backup/manifest.js';
import { KvError } from '../../../core/errors.js';
import type { BackupPlace, Pruned, Retention, RetentionScope } from '../../../env/backup-files.js';
import { deleteParts } from '../../../host/backup/delete-parts.js';
import {
  draftPath,
  expiredPath,
  nodeFolder,
  PRIVATE_FILE,
  segmentsFolder,
} from '../../../host/backup/layout.js';
import { readManifests } from '../../../host/backup/manifest-files.js';
import { fileFailure, isMissing, systemCode } from '../../../host/file-errors.js';

/**
 * Deletes expired backups from a node's folder, and from the folders of departed nodes beside it. A
 * scheduled backup expires once `keep` newer ones hold all its namespaces.
 * @throws KvError
 */
export async function pruneBackups(
  place: BackupPlace,
  retention: Retention,
  scope: RetentionScope,
): Promise<Pruned> {
  const folder = nodeFolder(place.dir, place);
  let rule = ruleOf(await scheduledIn(folder), retention, scope);
  // Only a backup whose whole manifest is intact may replace an older one.
  if (rule.expired.length > 0) rule = ruleOf(await scheduledIn(folder, true), retention, scope);
  const { expired, isExpired, keptFromMs } = rule;
  if (expired.length > 0)
    await writeFile(expiredPath(folder), `${expired.join('\n')}\n`, { mode: PRIVATE_FILE }).catch(
      (error: unknown) => {
        // The note only explains the missing parts, and a full disk needs the deletion most.
        if (!['ENOSPC', 'EDQUOT'].includes(systemCode(error)))
          throw fileFailure(`write to ${folder}`, error);
      },
    );
  await remove(folder, expired);
  const ids = new Set(expired);
  for (const node of scope.departed)
    for (const id of await pruneLeft(nodeFolder(place.dir, node), isExpired)) ids.add(id);
  return { ids: [...ids], keptFromMs };
}

type Scheduled = ManifestHead & { readonly isFinished: boolean };

interface Rule {
  readonly keptFromMs: number;
  readonly isExpired: (backup: ManifestHead) => boolean;
  /** The ids in the node's own folder. */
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
async function pruneLeft(folder: string, isExpired: Rule['isExpired']): Promise<readonly string[]> {
  try {
    const scheduled = await scheduledIn(folder);
    const ids = scheduled.filter(isExpired).map(({ id }) => id);
    if (ids.length === 0) return ids;
    await remove(folder, ids);
    if (ids.length === scheduled.length)
      for (const path of [expiredPath(folder), draftPath(folder)]) await rm(path, { force: true });
    for (const path of [segmentsFolder(folder), folder]) await removeIfEmpty(path);
    return ids;
  } catch (error) {
    if (isMissing(error instanceof KvError ? error.cause : error)) return [];
    throw fileFailure(`delete from ${folder}`, error);
  }
}

async function removeIfEmpty(path: string): Promise<void> {
  await rmdir(path).catch((error: unknown) => {
    if (!['ENOTEMPTY', 'EEXIST', 'ENOENT'].includes(systemCode(error))) throw error;
  });
}

async function scheduledIn(folder: string, checksAll = false): Promise<readonly Scheduled[]> {
  return (await readManifests(folder, checksAll)).flatMap(({ stage, head }) =>
    head instanceof KvError || !head.isScheduled
      ? []
      : { isFinished: stage === 'manifest', ...head },
  );
}

async function remove(folder: string, ids: readonly string[]): Promise<void> {
  if (ids.length === 0) return;
  const { blockedBy } = await deleteParts(folder, ids);
  if (blockedBy !== undefined) throw blockedBy;
}
