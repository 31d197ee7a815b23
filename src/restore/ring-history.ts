import { LIMITS } from '../core/limits.js';
import type { ClusterMetadata, Namespace, NodeId } from '../core/metadata/cluster-metadata.js';
import { describePlanned } from '../core/rebalance/describe-plan.js';
import { stateAfter } from '../core/rebalance/planned-state.js';
import { namesText } from '../stdx/wording.js';
import { BackupOwners, type BackupRing } from './backup-owners.js';
import { withoutPlan } from './by-node/restored-cluster.js';

/*
 * A plan moves only the newest version of a key, so the older ones stay in the logs of its former
 * owners. Metadata has no times, and so does not say which ring applied at a moment. A restore across
 * a ring change therefore reads every node's copies, and needs enough logs for either ring.
 */

/** The time from which a backup's ring is known to have applied. */
export function sameRingSinceMs(series: readonly BackupRing[], { metadata }: BackupRing): number {
  if (metadata.plan !== undefined) return Infinity;
  const ended = metadata.ended?.at(-1);
  if (ended === undefined) return 0;
  const first = series.find((one) => one.metadata.epoch >= ended.epoch);
  return (first?.upToMs ?? Infinity) + LIMITS.hlcReserveMs;
}

/** Whether a node only waits to join. It owns nothing, so no moment needs its log. */
export function isWaiting({ metadata }: BackupRing, nodeId: NodeId): boolean {
  const isStaged = metadata.members.some((one) => one.nodeId === nodeId && one.state === 'joining');
  return isStaged && metadata.plan === undefined;
}

/** Whether a node may have joined after a moment. A log that has lost nothing then covers it. */
export function mayBeginLate(
  series: readonly BackupRing[],
  backup: BackupRing,
  nodeId: NodeId,
): boolean {
  const logged = new Set(backup.logs.map((log) => log.nodeId));
  const members = backup.metadata.members.filter((one) => logged.has(one.nodeId));
  const oldest = members.reduce((a, b) => (b.joinedEpoch < a.joinedEpoch ? b : a));
  return nodeId !== oldest.nodeId && sameRingSinceMs(series, backup) > 0;
}

/** The time from which a backup has the logs of enough owners. */
export function ownersSinceMs(
  series: readonly BackupRing[],
  backup: BackupRing,
  namespaces: readonly Namespace[],
): number {
  const sinceMs = sameRingSinceMs(series, backup);
  const span = { backup, earlier: series[series.indexOf(backup) - 1], namespaces };
  if (sinceMs === 0 || neededNodes({ ...span, earlier: undefined }).length === 0) return 0;
  if (span.earlier === undefined || neededNodes(span).length > 0) return sinceMs;
  return Math.min(sinceMs, span.earlier.upToMs);
}

export interface RingSpan {
  readonly backup: BackupRing;
  /** The last backup before the moment, if there is one. */
  readonly earlier: BackupRing | undefined;
  readonly namespaces: readonly Namespace[];
}

/** Returns the nodes without whose logs a backup may lack writes of an earlier ring. */
export function neededNodes({ backup, earlier, namespaces }: RingSpan): readonly string[] {
  const before = earlier && ringAfter(earlier.metadata);
  const gone = before?.members.filter(({ state }) => state === 'removed') ?? [];
  const known = new Set([...gone, ...backup.logs].map(({ nodeId }) => nodeId));
  const missing = backup.metadata.members.filter(
    ({ nodeId }) => !known.has(nodeId) && !isWaiting(backup, nodeId),
  );
  const names = missing.map(({ name }) => name);
  if (names.length === 0 || !before?.opened) return names;
  const { ended = [], plan } = backup.metadata;
  const movedId = before.plan === undefined ? earlier?.metadata.plan?.id : undefined;
  // No backup describes the ring between two plans that have both ended since.
  if (ended.filter(({ id, epoch }) => epoch > before.epoch && id !== movedId).length > 1)
    return names;
  const isCovered = (ring: ClusterMetadata): boolean => {
    const owners = new BackupOwners({ ...backup, metadata: withoutPlan(ring) });
    return namespaces.every(
      (one) => owners.uncoveredShare(ring.namespaces.find(({ id }) => id === one.id) ?? one) === 0,
    );
  };
  return isCovered(before) && (plan === undefined || isCovered(backup.metadata)) ? [] : names;
}

/** Returns the metadata for the moments after a backup. A plan that has moved all data counts as done. */
function ringAfter(metadata: ClusterMetadata): ClusterMetadata {
  const { plan, ...rest } = metadata;
  return plan?.step === 'read-new' ? stateAfter(rest, plan.changes) : metadata;
}

/** Names the plans since the earlier backup, or returns undefined if there were none. */
export function ringChangeText({ backup, earlier }: RingSpan): string | undefined {
  const plans = plansSince(backup.metadata, earlier?.metadata);
  return plans.length === 0 ? undefined : namesText(plans, { separator: '; ' });
}

function plansSince(now: ClusterMetadata, before: ClusterMetadata | undefined): readonly string[] {
  const { ended = [], plan } = now;
  const running = plan && {
    ...plan,
    changes: plan.changes.map((one) => describePlanned(now, one)),
  };
  return [...ended.filter(({ epoch }) => epoch > (before?.epoch ?? 0)), running ?? []]
    .flat()
    .map(({ id, changes }) => `plan ${id}: ${namesText(changes)}`);
}
