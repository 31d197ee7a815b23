import { KvError } from '../../core/errors.js';
import type {
  ClusterMetadata,
  MetadataChange,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { describePlanned } from '../../core/rebalance/describe-plan.js';
import { ownerQuorums, type OwnerQuorum } from '../../core/rebalance/owner-quorums.js';
import { rangesOfOwner } from '../../core/rebalance/owner-ranges.js';
import { isUrgent, jobOf, type PlannedChange } from '../../core/rebalance/topology-plan.js';
import type { TopologyChange } from '../../core/rebalance/topology-views.js';
import { each, type Steps } from '../../stdx/steps.js';
import type { PlanInputs } from './plan-preview.js';
import { memberNamed, replacedMember, stagedFor } from './request-entries.js';

/**
 * Refuses to resume a plan whose joining node is not up, because it would pause again immediately.
 * @throws KvError KV_PLAN_REFUSED
 */
export function refuseWithout({ plan, members }: ClusterMetadata, { stateOf }: PlanInputs): void {
  if (plan?.pausedFor === undefined || stateOf(plan.pausedFor) === 'up') return;
  const name = members.find(({ nodeId }) => nodeId === plan.pausedFor)?.name ?? plan.pausedFor;
  throw new KvError(
    'KV_PLAN_REFUSED',
    `${name} is joining but is down: ${jobOf(plan)} resumes automatically when it is back`,
    { hints: [`kv node show ${name}`, `kv job show ${jobOf(plan)}`] },
  );
}

/**
 * Refuses maintenance on nodes that some range needs for a quorum, in the current or the planned
 * ring.
 * @throws KvError KV_PLAN_REFUSED
 */
export function* refuseOutage(
  view: ClusterView,
  names: readonly string[],
  { stateOf }: PlanInputs,
): Steps<void> {
  const { metadata } = view;
  const out = new Set(names.map((name) => memberNamed(metadata, name).nodeId));
  const serves = (id: NodeId): boolean =>
    !out.has(id) && stateOf(id) === 'up' && metadata.maintenance?.includes(id) !== true;
  const isShort = ({ nodeIds, needed }: OwnerQuorum): boolean =>
    nodeIds.some((id) => out.has(id)) && nodeIds.filter(serves).length < needed;
  const quorumsOf = ownerQuorums(metadata);
  const short: string[] = [];
  for (const namespace of metadata.namespaces) {
    const lost = new Set<number>();
    for (const nodeId of out)
      yield* each(rangesOfOwner(view, namespace, nodeId), ({ start, owners }) => {
        if (quorumsOf(namespace, owners).some(isShort)) lost.add(view.ring.rangeIndexOf(start));
      });
    if (lost.size > 0) short.push(`${lost.size} ranges of namespace ${namespace.name}`);
  }
  if (short.length === 0) return;
  throw new KvError(
    'KV_PLAN_REFUSED',
    `without ${names.join(' ')}, ${short.join(' and ')} would have no quorum: bring the other nodes back first`,
    { hints: ['kv status', '--checks skip'] },
  );
}

/**
 * Refuses an immediate commit that would also start staged changes that the caller has not seen.
 * @throws KvError KV_PLAN_REFUSED
 */
export function refuseBesides(state: ClusterMetadata, change: TopologyChange): void {
  if (change.action === 'commit') return;
  // A replacement overrides what is staged for its new node, and with `--forget` for its old one.
  const isReplace = change.action === 'replace';
  const by = isReplace ? memberNamed(state, change.by).nodeId : undefined;
  const old = isReplace && change.isForgotten ? replacedMember(state, change).nodeId : undefined;
  const own: readonly PlannedChange[] = stagedFor(state, change);
  const staged = (state.staged ?? [])
    .filter((one) => !own.includes(one))
    .filter((one) => !('nodeId' in one) || (one.nodeId !== by && one.nodeId !== old))
    // An interruption leaves the other changes staged.
    .filter((one) => state.plan === undefined || isUrgent(one));
  if (staged.length === 0) return;
  const others = staged.length === 1 ? 'another change is' : `${staged.length} other changes are`;
  throw new KvError(
    'KV_PLAN_REFUSED',
    `${others} staged: stage this one too and commit all of them, or discard them first`,
    { hints: ['kv cluster plan', 'kv cluster commit'] },
  );
}

/**
 * Refuses to continue if the staged changes differ from the ones that were shown or checked.
 * @throws KvError KV_PLAN_REFUSED
 */
export function refuseUnseen(
  state: ClusterMetadata,
  expected: readonly string[],
  changes = state.staged,
): void {
  const staged = textsOf(state, changes);
  const unseen = staged.filter((text) => !expected.includes(text));
  const gone = expected.filter((text) => !staged.includes(text));
  // If nothing is staged, a commit fails with its own error and a discard removes nothing.
  if (staged.length === 0 || (unseen.length === 0 && gone.length === 0)) return;
  const what = [
    ...unseen.map((text) => `"${text}" was staged`),
    ...gone.map((text) => `"${text}" was discarded`),
  ];
  throw new KvError('KV_PLAN_REFUSED', `the plan has changed: ${what.join('; ')}`, {
    hints: ['kv cluster plan'],
  });
}

/**
 * Refuses to discard changes that the caller has not seen. Without `expected`, the discard is
 * unconditional.
 * @throws KvError KV_PLAN_REFUSED
 */
export function refuseUnseenDiscard(
  state: ClusterMetadata,
  entry: MetadataChange,
  expected: readonly string[] | undefined,
): void {
  if (entry.kind !== 'discard' || expected === undefined) return;
  const { nodeId } = entry;
  const matches = (one: PlannedChange): boolean =>
    nodeId === undefined || ('nodeId' in one && one.nodeId === nodeId);
  refuseUnseen(state, expected, state.staged?.filter(matches));
}

/** Returns the human-readable description of each change. */
export function textsOf(
  state: ClusterMetadata,
  changes: readonly PlannedChange[] = [],
): readonly string[] {
  return changes.map((change) => describePlanned(state, change));
}
