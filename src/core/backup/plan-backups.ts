import { coverageProblem } from './coverage.js';
import { historyMarginMs } from './history.js';
import type { AbsentNode } from './manifest.js';
import type { KvError } from '../errors.js';
import type { ClusterMetadata, Member, Namespace } from '../metadata/cluster-metadata.js';
import { clusterViewOf, type ClusterView } from '../metadata/cluster-view.js';
import { memberOf } from '../metadata/member-of.js';
import { entryAt, type MetadataLog } from '../metadata/metadata-log.js';
import { forgottenMembers } from '../rebalance/forgotten.js';
import type { PlannedChange } from '../rebalance/topology-plan.js';

/*
 * Plans add backups to the schedule. One follows each plan, and describes the new ring.
 *
 * With a history, another comes before a node leaves, because a plan moves only the newest version
 * of each key. It is made in the plan's last step, `read-new`. It holds the older versions, and the
 * next owners hold all that later moments need.
 */

/** Returns the nodes whose history a backup must save before these changes are complete. */
export function leaversWithHistory(
  metadata: ClusterMetadata,
  changes: readonly PlannedChange[] = metadata.plan?.changes ?? [],
): readonly Member[] {
  if (metadata.backup?.schedule.historyMs === undefined) return [];
  return changes
    .flatMap((one) => (one.kind === 'leave' && !one.isDead && memberOf(metadata, one.nodeId)) || [])
    .filter(({ isForgotten }) => isForgotten !== true);
}

/** Returns when the backup is due that the running plan waits for, if it waits for one. */
export function departureBackupMs(log: MetadataLog): number | undefined {
  const { state } = log;
  if (state?.plan?.step !== 'read-new' || leaversWithHistory(state).length === 0) return undefined;
  const { stepEpoch } = state.plan;
  if (hasBackupAfter(log, stepEpoch)) return undefined;
  // A moved version may be dated ahead. Until that time, a restore needs the version before it.
  return (entryAt(log, stepEpoch)?.atMs ?? 0) + historyMarginMs(state);
}

/** Returns an error if such a backup lacks a leaving node, and the other old owners are too few. */
export function departureProblem(
  view: ClusterView,
  namespaces: readonly Namespace[],
  absent: readonly AbsentNode[],
): KvError | undefined {
  const { metadata } = view;
  const { plan } = metadata;
  const isAbsent = ({ nodeId }: Member): boolean => absent.some((one) => one.nodeId === nodeId);
  if (plan?.step !== 'read-new' || !leaversWithHistory(metadata).some(isAbsent)) return undefined;
  const oldOwners = clusterViewOf({ ...metadata, plan: { ...plan, step: 'write-both' } }, view);
  const forgotten = forgottenMembers(metadata);
  const awaited = absent.filter(({ nodeId }) => !forgotten.has(nodeId));
  return coverageProblem(oldOwners, namespaces, awaited);
}

/** When the last plan ended, if no scheduled backup since then has succeeded. Otherwise Infinity. */
export function unsavedPlanMs(log: MetadataLog): number {
  const end = planEnds(log).at(-1);
  return end === undefined || hasBackupAfter(log, end.epoch) ? Infinity : end.atMs;
}

/** Returns how many backups the plans since a time may have added. */
export function backupsOfPlans(log: MetadataLog, sinceMs: number): number {
  const ended = planEnds(log).filter(({ atMs }) => atMs > sinceMs).length;
  const { backup, plan } = log.state ?? {};
  if (backup?.schedule.historyMs === undefined) return ended;
  return 2 * ended + Number(plan !== undefined);
}

/** The ends of the latest plans, as far as the log still dates them. */
function planEnds(log: MetadataLog): readonly { readonly epoch: number; readonly atMs: number }[] {
  return (log.state?.ended ?? []).flatMap(({ epoch }) => {
    const atMs = entryAt(log, epoch)?.atMs;
    return atMs === undefined ? [] : { epoch, atMs };
  });
}

/** Whether a scheduled backup that began after an epoch has succeeded. */
function hasBackupAfter({ state, entries }: MetadataLog, after: number): boolean {
  const lastId = state?.backup?.last?.id;
  return entries.some(
    ({ epoch, change }) => epoch > after && change.kind === 'begin-backup' && change.id === lastId,
  );
}
