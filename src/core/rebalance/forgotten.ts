import type { ClusterMetadata, NodeId } from '../metadata/cluster-metadata.js';
import { memberOf } from '../metadata/member-of.js';
import { healingPlan, type PlannedChange } from './topology-plan.js';

/** Returns the nodes that these changes ask to forget. Data that only they hold will be lost. */
export function forgottenIn(changes: readonly PlannedChange[] = []): ReadonlySet<NodeId> {
  return new Set(
    changes.flatMap((one) =>
      one.kind === 'leave' && one.isForgotten === true ? [one.nodeId] : [],
    ),
  );
}

/**
 * Returns the members that the log has forgotten. Only these may be left out of a quorum, because
 * only these can never return.
 */
export function forgottenMembers({
  members,
}: Pick<ClusterMetadata, 'members'>): ReadonlySet<NodeId> {
  const forgotten = members.filter((one) => one.isForgotten === true && one.state !== 'removed');
  return new Set(forgotten.map(({ nodeId }) => nodeId));
}

/**
 * Whether the running plan forgets a node, or removes or replaces it as dead. That gives up the
 * writes which only the node still has, so healing's plan does not count.
 */
export function isDeclaredDead(state: ClusterMetadata | undefined, nodeId: NodeId): boolean {
  if (state?.plan === undefined || healingPlan(state) !== undefined) return false;
  if (memberOf(state, nodeId)?.isForgotten === true) return true;
  return state.plan.changes.some((change) =>
    change.kind === 'leave'
      ? change.isDead && change.nodeId === nodeId
      : change.kind === 'join' && change.replaces === nodeId,
  );
}

/** Returns the nodes that a plan with these changes proceeds without. */
export function forgottenBy(
  state: Pick<ClusterMetadata, 'members'>,
  changes: readonly PlannedChange[] | undefined,
): ReadonlySet<NodeId> {
  return new Set([...forgottenMembers(state), ...forgottenIn(changes)]);
}
