import type { HoldRequest } from '../../core/backup/snapshot.js';
import { badUsage } from '../../core/errors.js';
import { hasPlainFiles, openTarget, type BackupAccess } from '../../host/backup/backup-target.js';
import {
  backupCalled,
  FOLDERS_AT_ONCE,
  readBackups,
  readSegments,
  type StoredPart,
} from '../../host/backup/read-backups.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { isDamage, type BackupLog } from '../backup-log.js';
import { idOf } from '../by-node/cluster-id.js';
import { chooseBackup, type ReadableBackup } from './choose-backup.js';
import { HoldKeeper } from './hold-keeper.js';
import { RestoreFiles } from './restore-files.js';

/** The segments that a node copies at a time, so that a bucket's latency does not limit it. */
const LANES = 4;

/** Finds the backup for a restore by node, which may lack parts. @throws KvError */
export async function findBackup(
  dir: string,
  id: string | undefined,
  access: BackupAccess,
): Promise<ReadableBackup> {
  const all = await readBackups(dir, access);
  // Nodes that start at different times could each find another backup to be the newest.
  if (id === undefined && all.length > 1)
    throw badUsage(`${dir} holds ${all.length} backups: give every node the same --backup ID`, {
      hints: [`kv backup list ${shellQuote(dir)}`],
    });
  const found = id === undefined ? all[0] : backupCalled(all, id, dir);
  if (found?.state === 'expired' && found.problem !== undefined) throw found.problem;
  const isPartly = found?.problem?.code === 'KV_BACKUP_DAMAGED' && found.parts.length > 0;
  const without = isPartly ? (found.summary?.parts.map(({ name }) => name) ?? []) : [];
  return chooseBackup(all, { dir, id: found?.id, namespaces: [], without }).chosen;
}

interface NodeHold extends Pick<HoldRequest, 'cluster' | 'clusterId' | 'onFailure'> {
  readonly dir: string;
  readonly access: BackupAccess;
  readonly node: string;
}

/** Keeps retention from a scheduled backup until one node has restored its part. */
export async function whileHeld(
  { id: backup, summary }: ReadableBackup,
  { dir, access, node, onFailure, ...target }: NodeHold,
  restore: () => Promise<void>,
): Promise<void> {
  const keeper = new HoldKeeper();
  const hold = { backup, coversEarlier: false, restore: idOf(node), epoch: 0, ...target };
  if (summary.isScheduled) await keeper.take((await openTarget(dir, access)).root, hold, onFailure);
  await restore().catch(async (error: unknown) => {
    await keeper.end('resumable');
    throw error;
  });
  await keeper.end('over');
}

/** Lends readers of a backup's parts. */
export async function withParts<T>(
  { parts }: ReadableBackup,
  use: (lanes: readonly (readonly BackupLog[])[]) => Promise<T>,
): Promise<T> {
  // The listing has checked only the first line of a large manifest.
  const damaged = new Set<StoredPart>();
  await eachAtOnce(parts, FOLDERS_AT_ONCE, async (part) => {
    await readSegments(part).catch((error: unknown) => {
      if (!isDamage(error)) throw error;
      damaged.add(part);
    });
  });
  const lanes = Array.from({ length: LANES }, () => new RestoreFiles());
  const logsOf = (files: RestoreFiles): readonly BackupLog[] =>
    parts
      .filter((part) => !damaged.has(part))
      .map((part) =>
        hasPlainFiles(part.folder) ? files.logOf(part) : files.streamedLogOf(part, []),
      );
  try {
    return await use(lanes.map(logsOf));
  } finally {
    await Promise.all(lanes.map((files) => files.close()));
  }
}
