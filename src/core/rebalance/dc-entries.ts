import type {
  ChangeOf,
  ClusterMetadata,
  Member,
  NamespaceEdit,
  NodeId,
} from '../metadata/cluster-metadata.js';
import {
  alterNamespace,
  checkHome,
  checkReplication,
  namespaceWithId,
} from '../metadata/namespaces.js';
import { forgetMembers } from './forget-entries.js';
import { forgottenBy } from './forgotten.js';
import { beginPlan, planRunningError, stepPlan, withLeaving } from './plan-entries.js';
import { stateAfter } from './planned-state.js';
import type { PlannedChange, TopologyPlan } from './topology-plan.js';

/**
 * Starts the staged changes together with edits to namespaces. New default levels apply at once,
 * so no operation counts the new replicas at the old level.
 * @throws KvError KV_PLAN_REFUSED, KV_NAMESPACE_UNKNOWN, KV_USAGE
 */
export function alterAndBegin(
  state: ClusterMetadata,
  { namespaces }: ChangeOf<'alter-and-begin'>,
): ClusterMetadata {
  const begun = beginPlan({ ...state, staged: withEdits(state, state.staged ?? [], namespaces) });
  return namespaces.reduce((next, { id, defaultLevel }) => {
    if (defaultLevel === undefined) return next;
    return alterNamespace(next, { ...namespaceWithId(next, id), defaultLevel });
  }, begun);
}

/**
 * Starts the plan that takes a data centre out of the cluster. If its nodes are forgotten, the
 * changes are added to a running plan, which could never finish without them. See TOPOLOGY.md.
 * @throws KvError KV_PLAN_REFUSED, KV_NAMESPACE_UNKNOWN, KV_USAGE
 */
export function removeDc(
  before: ClusterMetadata,
  { dc, isForgotten, namespaces }: ChangeOf<'remove-dc'>,
): ClusterMetadata {
  if (before.plan !== undefined && !isForgotten) throw planRunningError(before.plan);
  const { staged: waiting = [], plan: running, ...rest } = afterCancellingAdd(before, dc);
  const own = rest.members.filter((member) => member.dc === dc && member.state !== 'removed');
  const ids = new Set(own.map(({ nodeId }) => nodeId));
  const isElsewhere = (change: PlannedChange): boolean =>
    !('nodeId' in change && ids.has(change.nodeId));
  const later = (changes: readonly PlannedChange[]): readonly PlannedChange[] =>
    changes.filter(isElsewhere).flatMap((change) => withoutDc(change, dc));
  const leaves = own
    .filter(({ state }) => state !== 'joining')
    .map(({ nodeId }) => leaveOf(nodeId, isForgotten, waiting));
  const kept = (running?.changes ?? []).filter(isElsewhere);
  const changes = withEdits(rest, [...kept, ...leaves], namespaces);
  // Joining nodes own nothing, so no plan has to take them out.
  const members = rest.members.map((member): Member =>
    ids.has(member.nodeId) && member.state === 'joining' ? { ...member, state: 'removed' } : member,
  );
  const staged = later(waiting);
  const state = {
    ...rest,
    ...(staged.length === 0 ? {} : { staged }),
    members: withLeaving(members, changes),
  };
  const epoch = state.epoch + 1;
  const fresh: TopologyPlan = {
    id: epoch,
    step: 'prepare',
    stepEpoch: epoch,
    changes,
    paused: false,
    isShared: true,
  };
  if (running === undefined) return { ...state, plan: fresh };
  const { id, interrupted, origin } = running;
  const plan: TopologyPlan = {
    ...fresh,
    id,
    ...(interrupted && { interrupted: { ...interrupted, changes: later(interrupted.changes) } }),
  };
  if (isCancellable(rest, running))
    return { ...state, plan: { ...plan, origin: origin ?? id }, placementEpoch: epoch };
  return forgetMembers(
    { ...state, plan: origin === undefined ? plan : { ...plan, origin } },
    { kind: 'forget', plan: id, nodeIds: [...forgottenBy(state, changes)] },
  );
}

/** Cancels the running plan if its only change to the ring is to add nodes to this data centre. */
export function afterCancellingAdd(state: ClusterMetadata, dc: string): ClusterMetadata {
  const { plan, members } = state;
  if (plan === undefined || !isCancellable(state, plan)) return state;
  const ids = new Set(members.filter((member) => member.dc === dc).map(({ nodeId }) => nodeId));
  const ofRing = plan.changes.filter(({ kind }) => kind !== 'replication');
  const isAdd = ofRing.every((change) => change.kind === 'join' && ids.has(change.nodeId));
  if (ofRing.length === 0 || !isAdd) return state;
  return stepPlan(state, { kind: 'step-plan', plan: plan.id, to: 'cancelled' });
}

/** Whether all ranges of a plan can still return to their old owners. */
export function isCancellable(
  state: Pick<ClusterMetadata, 'members'>,
  { step, changes }: TopologyPlan,
): boolean {
  return step === 'prepare' || (step === 'write-both' && forgottenBy(state, changes).size === 0);
}

/**
 * Builds the change that takes out one node of the data centre. A node that is already staged for
 * removal as dead stays marked as dead.
 */
function leaveOf(
  nodeId: NodeId,
  isForgotten: boolean,
  staged: readonly PlannedChange[],
): PlannedChange {
  if (isForgotten) return { kind: 'leave', nodeId, isDead: true, isForgotten };
  const isDead = staged.some((one) => one.kind === 'leave' && one.nodeId === nodeId && one.isDead);
  return { kind: 'leave', nodeId, isDead };
}

/** Takes a data centre out of a waiting replication change, or drops a change that depends on it. */
function withoutDc(change: PlannedChange, dc: string): readonly PlannedChange[] {
  if (change.kind !== 'replication') return [change];
  const left = Object.entries(change.replication).filter(([name]) => name !== dc);
  if (left.length === 0 || change.home === dc) return [];
  return [{ ...change, replication: Object.fromEntries(left) }];
}

/** Adds the replication changes of the edits, in place of others for the same namespaces. */
function withEdits(
  state: ClusterMetadata,
  changes: readonly PlannedChange[],
  edits: readonly NamespaceEdit[],
): readonly PlannedChange[] {
  const after = stateAfter(state, changes);
  const added = edits.flatMap(({ id, replication, home, isDerived }): readonly PlannedChange[] => {
    if (replication === undefined) return [];
    const namespace = namespaceWithId(state, id);
    checkReplication(after, { name: namespace.name, replication });
    checkHome(after, { ...namespace, replication, home: home ?? namespace.home });
    const moved = home === undefined ? {} : { home };
    return [
      {
        kind: 'replication',
        namespace: id,
        replication,
        ...moved,
        ...(isDerived && { isDerived }),
      },
    ];
  });
  const edited = new Set(edits.flatMap(({ id, replication }) => (replication ? [id] : [])));
  const kept = changes.filter((one) => one.kind !== 'replication' || !edited.has(one.namespace));
  return [...kept, ...added];
}
