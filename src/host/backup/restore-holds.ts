import { isBackupId } from '../../core/backup/manifest.js';
import type { ObjectStore } from '../objects/object-store.js';

export const HOLD_RENEWAL_MS = 3_600_000;
/**
 * How long a hold outlasts its latest renewal, so that a forgotten restore does not fill the disk. A
 * restore that has written nothing can start again from a newer backup, and so gets less time.
 */
const HOLD_MS = { reading: 24 * HOLD_RENEWAL_MS, writing: 7 * 24 * HOLD_RENEWAL_MS };
/** The `restore` of a hold that a node made for a restore which could not make its own. */
export const NODE_HOLD = 'node';

const NAME = /^([\w-]+)\.(only|earlier)\.(\d{1,9})\.(\d+)\.(\w+)\.([\w-]+)\.([\w.-]*)\.hold$/;

/**
 * An empty file beside the nodes' folders, which keeps retention from deleting what an unfinished
 * restore reads. Its name holds every field, so a node can read it whichever user wrote it, and
 * without a key.
 */
export interface RestoreHold {
  readonly backup: string;
  /** Set for a restore of an earlier moment, which also reads all earlier backups. */
  readonly coversEarlier: boolean;
  readonly untilMs: number;
  /** The epoch at which the target cluster recorded the restore; 0 while it has not. */
  readonly epoch: number;
  /** The same for all runs and workers of one restore. */
  readonly restore: string;
  /** The target cluster. */
  readonly clusterId: string;
  readonly cluster: string;
}

/** Lists the holds, including those whose time has passed. @throws KvError */
export async function listHolds(root: ObjectStore): Promise<readonly RestoreHold[]> {
  const holds: RestoreHold[] = [];
  for await (const page of root.list(''))
    for (const { name } of page) {
      const [, backup = '', scope, hours, epoch, restore = '', clusterId = '', cluster = ''] =
        NAME.exec(name) ?? [];
      const numbers = { untilMs: Number(hours) * HOLD_RENEWAL_MS, epoch: Number(epoch) };
      const coversEarlier = scope === 'earlier';
      if (isBackupId(backup))
        holds.push({ backup, coversEarlier, restore, clusterId, cluster, ...numbers });
    }
  return holds;
}

/** Whether a hold keeps this backup. An id begins with its time in whole seconds. */
export function holdCovers({ backup, coversEarlier }: RestoreHold, id: string): boolean {
  return id === backup || (coversEarlier && id.slice(0, id.lastIndexOf('-')) < backup);
}

/**
 * Creates or extends a hold. Times are whole hours, so hundreds of workers or nodes share one file.
 * @param known the holds that exist
 * @throws KvError
 */
export async function renewHold(
  root: ObjectStore,
  wanted: Omit<RestoreHold, 'untilMs'>,
  { known, nowMs }: { readonly known: readonly RestoreHold[]; readonly nowMs: number },
): Promise<void> {
  const endMs = nowMs + HOLD_MS[wanted.epoch === 0 ? 'reading' : 'writing'];
  const hold = { ...wanted, untilMs: Math.ceil(endMs / HOLD_RENEWAL_MS) * HOLD_RENEWAL_MS };
  const own = known.filter((one) => one.backup === hold.backup && one.restore === hold.restore);
  if (own.some((one) => one.untilMs >= hold.untilMs && one.epoch === hold.epoch)) return;
  await root.write(nameOf(hold), { bytes: 0, chunks: [] });
  const replaced = own.filter((one) => one.untilMs <= hold.untilMs && one.epoch <= hold.epoch);
  await removeHolds(root, replaced);
}

/** @throws KvError */
export async function removeHolds(root: ObjectStore, holds: readonly RestoreHold[]): Promise<void> {
  await root.remove(holds.map(nameOf));
}

function nameOf(hold: RestoreHold): string {
  const { backup, coversEarlier, untilMs, epoch, restore, clusterId } = hold;
  const cluster = hold.cluster.replaceAll(/[^\w.-]/g, '_').slice(0, 64);
  const scope = coversEarlier ? 'earlier' : 'only';
  const hours = untilMs / HOLD_RENEWAL_MS;
  return [backup, scope, hours, epoch, restore, clusterId, cluster, 'hold'].join('.');
}
