import { KvError } from '../../../core/errors.js';
import type { Namespace } from '../../../core/metadata/cluster-metadata.js';
import type { WriteWarning } from '../../../core/operations.js';
import { homeAfter } from '../../../core/rebalance/planned-state.js';
import type { IsQuorum } from '../../../core/serial/paxos-rules.js';
import type { PartitionAddress } from '../../../core/serial/state-format.js';
import type { ReplicaPlanCache } from '../../routing/replica-plan-cache.js';
import type { OwnerSet, ReplicaPlan } from '../../routing/replica-plan.js';
import { countingTwice, type QuorumGroup, type Requirement } from '../../routing/requirement.js';

/** The replicas of a partition at one epoch, and the quorums that decide for it. */
export interface Voters {
  readonly namespace: Namespace;
  readonly plan: ReplicaPlan;
  /** A majority in the home data centre, or of all replicas. A moving range needs old and new. */
  readonly requirement: Requirement;
  /** Whether each replica votes, by plan position. The others only receive commits. */
  readonly isVoter: readonly boolean[];
  readonly preferred: readonly number[] | undefined;
  readonly isQuorum: IsQuorum;
  readonly warnings: readonly WriteWarning[];
}

const known = new WeakMap<ReplicaPlan, Voters>();

/** Returns a partition's current voters. @throws KvError if its namespace was dropped */
export function votersOf(
  plans: ReplicaPlanCache | undefined,
  { namespace: id, token }: Omit<PartitionAddress, 'partition'>,
): Voters {
  const namespace = plans?.view.metadata.namespaces.find((one) => one.id === id);
  if (plans === undefined || namespace === undefined)
    throw new KvError('KV_NAMESPACE_UNKNOWN', `the namespace with id ${id} was dropped`);
  const plan = plans.planFor(namespace, token);
  let voters = known.get(plan);
  if (voters !== undefined) return voters;
  const before = majorityOf(plan, 'old', namespace.home);
  const after = plan.move
    ? majorityOf(plan, 'next', homeAfter(plans.view.metadata.plan, namespace))
    : undefined;
  // If all voters of both sets are forgotten, nobody can decide.
  const next = after?.needed === 0 && before.needed === 0 ? { ...after, needed: 1 } : after;
  const requirement: Requirement = { level: 'quorum', groups: next ? [before, next] : [before] };
  const shortfall = plans.shortfall(namespace);
  voters = {
    namespace,
    plan,
    requirement,
    isVoter: plan.replicas.map((_, replica) =>
      requirement.groups.some(({ members }) => members.includes(replica)),
    ),
    preferred: countingTwice(plan, requirement),
    isQuorum: (passes) => meets(requirement, passes),
    warnings: shortfall === undefined ? [] : [{ code: 'KV_FEWER_COPIES', message: shortfall }],
  };
  known.set(plan, voters);
  return voters;
}

/** Requires the vote of every replica that is not excused, in addition to the usual quorum. */
export function unanimous(voters: Voters, isExempt: (replica: number) => boolean): Voters {
  const members = [...voters.isVoter.keys()].filter(
    (replica) => voters.isVoter[replica] === true && !isExempt(replica),
  );
  const groups = [...voters.requirement.groups, { dc: undefined, needed: members.length, members }];
  const requirement: Requirement = { level: 'all', groups };
  return { ...voters, requirement, isQuorum: (passes) => meets(requirement, passes) };
}

/**
 * Lowers the quorum of a moving range's old owners to the fewest that overlap every majority. Such
 * a ballot sees every decision, but cannot make one.
 */
export function surviving(voters: Voters): Voters {
  const groups = voters.requirement.groups.map((group) => {
    const { of, needed, members } = group;
    const meeting = Math.ceil(members.length / 2);
    return of === 'old' ? { ...group, needed: Math.min(needed, meeting) } : group;
  });
  const requirement: Requirement = { ...voters.requirement, groups };
  return { ...voters, requirement, isQuorum: (passes) => meets(requirement, passes) };
}

function majorityOf(
  { replicas, move }: ReplicaPlan,
  set: OwnerSet,
  dc: string | undefined,
): QuorumGroup {
  const members = (move?.[set] ?? [...replicas.keys()]).filter(
    (replica) => dc === undefined || replicas[replica]!.dc === dc,
  );
  const majority = Math.floor(members.length / 2) + 1;
  // A plan that forgets dead owners gives up the decisions that only they hold.
  const left = members.filter((replica) => replicas[replica]!.isForgotten !== true).length;
  return {
    dc,
    members,
    needed: left < members.length ? Math.min(majority, left) : majority,
    of: move && set,
  };
}

function meets({ groups }: Requirement, passes: (replica: number) => boolean): boolean {
  for (const { members, needed } of groups) {
    let count = 0;
    for (const member of members) if (passes(member)) count += 1;
    if (count < needed) return false;
  }
  return true;
}
