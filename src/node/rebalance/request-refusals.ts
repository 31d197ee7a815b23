import { KvError } from '../../core/errors.js';
import type {
  ClusterMetadata,
  Member,
  MetadataChange,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { isLockName, restartOf } from '../../core/metadata/restart-lease.js';
import { describePlanned } from '../../core/rebalance/describe-plan.js';
import { ownerQuorums, type OwnerQuorum } from '../../core/rebalance/owner-quorums.js';
import { rangesOfOwner } from '../../core/rebalance/owner-ranges.js';
import { STAGED_HINTS, stagedText } from '../../core/rebalance/staged-refusal.js';
import { isUrgent, jobOf, type PlannedChange } from '../../core/rebalance/topology-plan.js';
import type { TopologyChange } from '../../core/rebalance/topology-views.js';
import { each, type Steps } from '../../stdx/steps.js';
import { namesText } from '../../stdx/wording.js';
import { replicaFault } from '../../wording/replica-fault.js';
import { pairsOf } from './host-replacement.js';
import type { PlanInputs } from './plan-preview.js';
import { replaceAdviceIn } from './planned-views.js';
import { memberNamed, replacedMember, stagedFor } from './request-entries.js';

/**
 * Refuses to resume a plan whose joining node is not up, because it would pause again immediately.
 * @throws KvError KV_PLAN_REFUSED
 */
export function refuseEarlyResume(
  { plan, members }: ClusterMetadata,
  { stateOf }: PlanInputs,
): void {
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
 * ring. `kv node safe-to-stop` is stricter: it also guards quorums which no default level needs,
 * and does not count on a node that is warming up. The CLI warns of those cases.
 * @throws KvError KV_PLAN_REFUSED
 */
export function* refuseOutage(
  view: ClusterView,
  names: readonly string[],
  inputs: PlanInputs & { readonly wallMs: number },
): Steps<void> {
  const { metadata } = view;
  const named = names.map((name) => memberNamed(metadata, name).nodeId);
  // Stopping a node that is down takes nothing away.
  const out = new Set(named.filter((nodeId) => inputs.stateOf(nodeId) !== 'down'));
  const faults = faultsOf(metadata, inputs);
  const lacking = new Set<NodeId>();
  const isShort = ({ nodeIds, needed }: OwnerQuorum): boolean => {
    const others = nodeIds.filter((id) => !out.has(id));
    const faulty = others.filter((id) => faults.has(id));
    if (others.length === nodeIds.length || others.length - faulty.length >= needed) return false;
    for (const id of faulty) lacking.add(id);
    return true;
  };
  const quorumsOf = ownerQuorums(metadata);
  const short: string[] = [];
  for (const namespace of metadata.namespaces.filter(({ name }) => !isLockName(name))) {
    const lost = new Set<number>();
    for (const nodeId of out)
      yield* each(rangesOfOwner(view, namespace, nodeId), ({ start, owners }) => {
        if (quorumsOf(namespace, owners).some(isShort)) lost.add(view.ring.rangeIndexOf(start));
      });
    if (lost.size > 0) short.push(`${lost.size} ranges of namespace ${namespace.name}`);
  }
  if (short.length === 0) return;
  const causes = namesText(
    [...lacking].flatMap((id) => faults.get(id) ?? []),
    { max: 3, separator: ', ' },
  );
  const why =
    causes === '' ? 'they have too few replicas' : `bring the other nodes back first (${causes})`;
  throw new KvError(
    'KV_PLAN_REFUSED',
    `without ${names.join(' ')}, ${short.join(' and ')} would have no quorum: ${why}`,
    { hints: ['kv status', '--checks skip'] },
  );
}

/** Maps each member that no quorum can count on to the reason, which begins with its name. */
function faultsOf(
  metadata: ClusterMetadata,
  { stateOf, reports, wallMs }: PlanInputs & { readonly wallMs: number },
): ReadonlyMap<NodeId, string> {
  const locks = {
    ...metadata,
    namespaces: metadata.namespaces.filter(({ name }) => isLockName(name)),
  };
  const faultOf = (member: Member): string | undefined => {
    const liveness = stateOf(member.nodeId);
    if (metadata.maintenance?.includes(member.nodeId) === true) return 'is in maintenance';
    if (restartOf(locks, member, wallMs)?.phase === 'running') return 'is being restarted';
    const report = liveness === 'up' ? reports.get(member.nodeId) : undefined;
    return replicaFault({ liveness, report });
  };
  const faults = new Map<NodeId, string>();
  for (const member of metadata.members) {
    const fault = faultOf(member);
    if (fault !== undefined) faults.set(member.nodeId, `${member.name} ${fault}`);
  }
  return faults;
}

/**
 * Refuses an immediate commit that would also start staged changes that the caller has not seen.
 * @throws KvError KV_PLAN_REFUSED
 */
export function refuseOtherStaged(
  state: ClusterMetadata,
  change: TopologyChange,
  inputs: Pick<PlanInputs, 'stateOf' | 'claimants'>,
): void {
  if (change.action === 'commit') return;
  const pairs =
    change.action === 'replace-host' ? pairsOf(state, change, inputs.claimants ?? []) : [change];
  // A replacement overrides what is staged for its new node, and with `--forget` for its old one.
  const overridden = pairs
    .filter((one) => one.action === 'replace')
    .flatMap((one) => [
      memberNamed(state, one.by),
      ...(one.isForgotten ? [replacedMember(state, one)] : []),
    ])
    .map(({ nodeId }) => nodeId);
  const own: readonly PlannedChange[] = stagedFor(state, change);
  const staged = (state.staged ?? [])
    .filter((one) => !own.includes(one))
    .filter((one) => !('nodeId' in one) || !overridden.includes(one.nodeId))
    // An interruption leaves the other changes staged.
    .filter((one) => state.plan === undefined || isUrgent(one));
  if (staged.length === 0) return;
  const others = staged.length === 1 ? 'another change is' : `${staged.length} other changes are`;
  const advice = change.action === 'replace' ? replaceAdviceIn(state, inputs.stateOf) : undefined;
  throw new KvError(
    'KV_PLAN_REFUSED',
    `${others} staged (${stagedText(state, staged)}): add --stage and then start all in one plan with \`kv cluster commit\`, or first drop what is staged with \`kv cluster discard\``,
    { hints: [...(advice === undefined ? [] : [advice.command]), '--stage', ...STAGED_HINTS] },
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
