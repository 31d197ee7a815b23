import { KvError } from '../errors.js';
import type { ChangeOf, ClusterMetadata, NodeId } from '../metadata/cluster-metadata.js';
import { requireMember } from '../metadata/member-changes.js';
import { forgottenMembers } from './forgotten.js';
import { departingIn, requirePlan } from './plan-entries.js';
import type { PlannedChange, TopologyPlan } from './topology-plan.js';

/**
 * Forgets dead members, makes the plan final and starts `write-both`, all in one epoch. From then
 * on, the remaining owners can acknowledge writes that the forgotten ones will never get.
 * @throws KvError KV_EPOCH_CHANGED, KV_CONFIG_INVALID, KV_IDENTITY_REMOVED
 */
export function forgetMembers(
  state: ClusterMetadata,
  { plan: id, nodeIds }: ChangeOf<'forget'>,
): ClusterMetadata {
  const plan = requirePlan(state, id);
  for (const nodeId of nodeIds) requireMember(state, nodeId);
  const members = state.members.map((member) =>
    nodeIds.includes(member.nodeId) ? { ...member, isForgotten: true } : member,
  );
  const changes = plan.changes.map((one) =>
    one.kind === 'leave' && nodeIds.includes(one.nodeId) ? forgetChangeOf(one.nodeId) : one,
  );
  const { pausedFor, ...rest } = plan;
  const resumed = pausedFor !== undefined && nodeIds.includes(pausedFor);
  const next = resumed ? { ...rest, paused: false } : plan;
  return moveAgain({ ...state, members }, { ...next, changes, isFinal: true });
}

/**
 * Takes a forgotten member out of the planned ring, and starts `write-both` again.
 * @throws KvError KV_EPOCH_CHANGED
 */
export function revisePlan(
  state: ClusterMetadata,
  { plan: id, without }: ChangeOf<'revise-plan'>,
): ClusterMetadata {
  const plan = requirePlan(state, id);
  if (plan.step !== 'write-both' || !forgottenNextOwners(state).includes(without))
    throw new KvError('KV_EPOCH_CHANGED', `plan ${id} gives no ranges to that forgotten node`);
  const kept = plan.changes.flatMap((one): readonly PlannedChange[] => {
    if (one.kind !== 'join' || one.nodeId !== without) return [one];
    // The node that it was to replace is still dead.
    return one.replaces === undefined
      ? []
      : [{ kind: 'leave', nodeId: one.replaces, isDead: true }];
  });
  const members = state.members.map((member) =>
    member.nodeId === without && member.state === 'normal'
      ? { ...member, state: 'leaving' as const }
      : member,
  );
  return moveAgain({ ...state, members }, { ...plan, changes: [...kept, forgetChangeOf(without)] });
}

/** Returns the forgotten members that would still own ranges after the running plan. */
export function forgottenNextOwners(state: ClusterMetadata): readonly NodeId[] {
  const going = departingIn(state.plan?.changes ?? []);
  return [...forgottenMembers(state).difference(going)];
}

function forgetChangeOf(nodeId: NodeId): PlannedChange {
  return { kind: 'leave', nodeId, isDead: true, isForgotten: true };
}

/**
 * Starts `write-both` again in a new epoch. The quorums or the owners have changed, so the fence
 * and the transfer must be repeated.
 */
function moveAgain(state: ClusterMetadata, plan: TopologyPlan): ClusterMetadata {
  const epoch = state.epoch + 1;
  return {
    ...state,
    plan: { ...plan, step: 'write-both', stepEpoch: epoch },
    placementEpoch: epoch,
  };
}
