import { rmdir } from 'node:fs/promises';
import { coversNamespaces, type ManifestHead } from '../../../core/backup/manifest.js';
import { unfinishedRestore } from '../../../core/backup/restore-state.js';
import { KvError } from '../../../core/errors.js';
import type { BackupPlace, Pruned, Retention, RetentionScope } from '../../../env/backup-files.js';
import type { BackupFolder, BackupTarget } from '../../../host/backup/backup-target.js';
import { deleteParts } from '../../../host/backup/delete-parts.js';
import {
  draftPath,
  expiredPath,
  nodeFolder,
  reservePath,
  segmentsFolder,
} from '../../../host/backup/layout.js';
import { listManifests, readManifests, writeBytes } from '../../../host/backup/manifest-files.js';
import {
  holdCovers,
  listHolds,
  NODE_HOLD,
  removeHolds,
  renewHold,
  type RestoreHold,
} from '../../../host/backup/restore-holds.js';
import { fileFailure, isMissing, systemErrorCode } from '../../../host/file-errors.js';
import { asError, errorCode } from '../../../stdx/as-error.js';
import { utf8Encode } from '../../../stdx/bytes.js';

interface Site {
  readonly place: BackupPlace;
  readonly target: BackupTarget;
  readonly nowMs: number;
}

/**
 * Deletes expired backups from a node's folders, one for each key, and from those of departed nodes. A
 * scheduled backup expires once `keep` newer ones hold all its namespaces, unless a restore or the history needs it.
 * @throws KvError
 */
export async function pruneBackups(
  site: Site,
  retention: Retention,
  scope: RetentionScope,
): Promise<Pruned> {
  const { place, target } = site;
  const folder = target.folder(nodeFolder('', place));
  const own = await target.folders([place]);
  let scheduled = await scheduledIn(own);
  // Only a backup whose whole manifest is intact may replace an older one.
  if (ruleOf(scheduled, retention, scope).expired.length > 0)
    scheduled = await scheduledIn(own, true);
  // The holds are read last, so that a restore which has just begun counts too.
  const holds = await currentHolds(site, (await Promise.all(own.map(listManifests))).flat(), scope);
  const { expired, isExpired, keptFromMs } = ruleOf(scheduled, { holds, ...retention }, scope);
  if (expired.length > 0) {
    const note = utf8Encode(`${expired.join('\n')}\n`);
    await writeBytes(folder, expiredPath(folder.name), note).catch(unlessUnwritable);
  }
  await remove(folder, expired);
  const ids = new Set(expired);
  for (const left of await target.folders([place, ...scope.departed]))
    if (left.name !== folder.name) for (const id of await pruneLeft(left, isExpired)) ids.add(id);
  return { ids: [...ids], keptFromMs };
}

/**
 * Returns the holds that count, and brings their files up to date. A hold normally ends at its
 * `untilMs`. For a restore into this node's own cluster, the metadata decides instead: the hold has
 * no time limit, and it ends when the restore is abandoned or its namespaces are dropped.
 */
async function currentHolds(
  { target: { root }, nowMs }: Site,
  present: readonly { readonly id: string }[],
  { metadata }: RetentionScope,
): Promise<readonly RestoreHold[]> {
  const { clusterId = '', clusterName: cluster = '', epoch = 0, namespaces = [] } = metadata ?? {};
  const restoring = new Set(namespaces.flatMap((one) => unfinishedRestore(one)?.backup ?? []));
  const isRecorded = (hold: RestoreHold): boolean =>
    hold.clusterId === clusterId && hold.epoch > 0 && hold.epoch <= epoch;
  const known = await listHolds(root);
  const holds = known.filter((hold) =>
    isRecorded(hold) ? restoring.has(hold.backup) : hold.untilMs > nowMs,
  );
  const ended = known.filter((hold) => !holds.includes(hold));
  for (const backup of restoring) {
    const isHeld = holds.some((hold) => hold.backup === backup && hold.clusterId === clusterId);
    // The metadata does not say whether the restore reads earlier backups.
    const hold = { backup, coversEarlier: true, restore: NODE_HOLD, untilMs: 0 };
    if (!isHeld && present.some(({ id }) => id === backup))
      holds.push({ clusterId, cluster, epoch, ...hold });
  }
  await removeHolds(root, ended).catch(unlessUnwritable);
  for (const hold of holds.filter(isRecorded))
    await renewHold(root, hold, { known, nowMs }).catch(unlessUnwritable);
  return holds;
}

/**
 * Ignores a full disk or missing rights when a note or a hold is written. Retention does not depend
 * on these writes, and a full disk is when the deletion is needed most.
 */
function unlessUnwritable(error: unknown): void {
  if (!['ENOSPC', 'EDQUOT', 'EACCES', 'EPERM'].includes(systemErrorCode(asError(error).cause)))
    throw error;
}

type ScheduledBackup = ManifestHead & { readonly isFinished: boolean };

interface Rule {
  readonly keptFromMs: number;
  readonly isExpired: (backup: ManifestHead) => boolean;
  /** The ids in the node's own folders. */
  readonly expired: readonly string[];
}

function ruleOf(
  scheduled: readonly ScheduledBackup[],
  { keep, kept, sinceMs, holds = [] }: Retention & { readonly holds?: readonly RestoreHold[] },
  scope: RetentionScope,
): Rule {
  const { namespaces, isOwn = () => true } = scope;
  const own = scheduled.filter((one) => one.isFinished && isOwn(one));
  const times = own.filter((one) => coversNamespaces(one, namespaces)).map(({ upToMs }) => upToMs);
  const keptFromMs = Math.max(scope.keptFromMs, times.sort((a, b) => b - a)[keep - 1] ?? 0);
  // A node that has missed some runs needs an older part than the others do.
  const historyFromMs = sinceMs === undefined ? Infinity : (times.find((ms) => ms <= sinceMs) ?? 0);
  const isExpired = (backup: ManifestHead): boolean =>
    backup.upToMs < Math.min(keptFromMs, historyFromMs) &&
    isOwn(backup) &&
    !kept.includes(backup.id) &&
    !holds.some((hold) => holdCovers(hold, backup.id)) &&
    (namespaces.length === 0 || backup.namespaces.every((name) => namespaces.includes(name)));
  return { keptFromMs, isExpired, expired: own.filter(isExpired).map(({ id }) => id) };
}

/**
 * Deletes expired backups from the folder of an earlier key or a departed node. On a shared mount
 * several nodes may do this at once, so the folder may vanish at any step.
 */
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
      await folder.store.remove(
        [expiredPath, draftPath, reservePath].map((pathOf) => pathOf(folder.name)),
      );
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
): Promise<readonly ScheduledBackup[]> {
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
