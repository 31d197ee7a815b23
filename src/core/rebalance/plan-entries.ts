import { formatSize } from '../../stdx/size.js';
import { namesText } from '../../stdx/wording.js';
import { KvError } from '../errors.js';
import { LIMITS } from '../limits.js';
import type {
  ChangeOf,
  ClusterMetadata,
  EndedPlan,
  Member,
  NodeId,
  PlanEnd,
} from '../metadata/cluster-metadata.js';
import { memberOf } from '../metadata/member-of.js';
import { checkName, checkTokens } from '../metadata/member-rules.js';
import { checkHome, checkReplication } from '../metadata/namespaces.js';
import { ringMembers } from '../metadata/replication.js';
import { afterMoves, tokensAfter } from '../ring/rebalance.js';
import { describePlanned } from './describe-plan.js';
import { forgottenBy } from './forgotten.js';
import { adaptChanges, afterStaged, lackOfReplicas } from './later-changes.js';
import { stateAfter } from './planned-state.js';
import { stagedConflict } from './staged-refusal.js';
import {
  healingPlan,
  isUrgent,
  jobOf,
  type PlannedChange,
  type PlanStep,
  type TopologyPlan,
} from './topology-plan.js';

/**
 * Stages a join. The caller must have validated the new member.
 * @throws KvError KV_JOIN_REFUSED, KV_CONFIG_INVALID
 */
export function stageJoin(
  state: ClusterMetadata,
  { member, tokens, replaces, alias, duringPlan }: ChangeOf<'stage-join'>,
): ClusterMetadata {
  if (!state.opened && alias === undefined)
    throw new KvError(
      'KV_JOIN_REFUSED',
      `cluster ${state.clusterName} holds no data, so ${member.name} can join without a plan`,
    );
  const others = afterStaged(state).members;
  if (replaces === undefined) checkTokens(tokens, others);
  else checkReplaced(state, replaces, tokens);
  const joiner: Member = { ...member, state: 'joining', tokens: [], joinedEpoch: state.epoch + 1 };
  const change: PlannedChange = { kind: 'join', nodeId: member.nodeId, tokens, replaces };
  return stage({ ...state, members: [...state.members, joiner] }, change, duringPlan);
}

function checkReplaced(state: ClusterMetadata, nodeId: NodeId, tokens: readonly number[]): void {
  const dead = state.members.find((member) => member.nodeId === nodeId);
  if (dead === undefined || !canBeDeclaredDead(state, dead))
    throw new KvError('KV_JOIN_REFUSED', `only a member that owns ranges can be replaced`);
  if (isStaged(state, nodeId)) throw alreadyDeparts(state, dead, 'KV_JOIN_REFUSED');
  if (dead.tokens.length !== tokens.length || dead.tokens.some((token, i) => token !== tokens[i]))
    throw new KvError('KV_CONFIG_INVALID', `the tokens do not match those of ${dead.name}`);
}

function alreadyDeparts(
  state: ClusterMetadata,
  { name, nodeId }: Member,
  code: 'KV_JOIN_REFUSED' | 'KV_PLAN_REFUSED',
): KvError {
  const isInWay = (one: PlannedChange): boolean => departingIn([one]).has(nodeId);
  return stagedConflict(state, `${name} is already staged to leave or be replaced`, {
    isInWay,
    code,
  });
}

/** Whether a member owns ranges, and no plan treats it as dead yet. */
function canBeDeclaredDead({ plan }: ClusterMetadata, { state, nodeId }: Member): boolean {
  if (state !== 'leaving') return state === 'normal';
  return plan !== undefined && !departingIn(plan.changes.filter(isUrgent)).has(nodeId);
}

/** Stages a member's departure. @throws KvError KV_PLAN_REFUSED */
export function stageLeave(
  state: ClusterMetadata,
  member: Member,
  how: Pick<ChangeOf<'stage-leave'>, 'isDead' | 'isForgotten' | 'duringPlan'>,
): ClusterMetadata {
  if (how.isDead ? !canBeDeclaredDead(state, member) : member.state !== 'normal')
    throw refused(`${member.name} is ${member.state}: ${explainCannotLeave(state, member)}`);
  const { isDead, isForgotten } = how;
  if (isStaged(state, member.nodeId)) throw alreadyDeparts(state, member, 'KV_PLAN_REFUSED');
  const change: PlannedChange = {
    kind: 'leave',
    nodeId: member.nodeId,
    isDead,
    ...(isForgotten === true ? { isForgotten } : {}),
  };
  const after = stage(state, change, how.duringPlan);
  if (ringMembers(stateAfter(after, after.staged ?? [])).length === 0)
    throw refused(`${member.name} is the last member: no node would be left to store the data`);
  return after;
}

function explainCannotLeave({ plan }: ClusterMetadata, { state, name, nodeId }: Member): string {
  if (state === 'removed') return 'it is no longer a member';
  const own = [plan, plan?.interrupted].find((one) =>
    one?.changes.some((change) => nodeOf(change) === nodeId || departingIn([change]).has(nodeId)),
  );
  if (own !== undefined) return `it is part of plan ${jobOf(own)}, which you can cancel`;
  return state === 'joining'
    ? `discard ${name} instead`
    : 'only a member that owns ranges can leave';
}

/**
 * Stages a replication change for a namespace.
 * @throws KvError KV_NAMESPACE_UNKNOWN, KV_PLAN_REFUSED
 */
export function stageReplication(
  state: ClusterMetadata,
  { namespace, replication, home, isDerived }: ChangeOf<'stage-replication'>,
): ClusterMetadata {
  const found = state.namespaces.find(({ id }) => id === namespace);
  if (found === undefined)
    throw new KvError('KV_NAMESPACE_UNKNOWN', `no namespace has the id ${namespace}`);
  const isOfNamespace = (one: PlannedChange): boolean =>
    one.kind === 'replication' && one.namespace === namespace;
  if (state.staged?.some(isOfNamespace) === true)
    throw stagedConflict(state, `a replication change for ${found.name} is already staged`, {
      isInWay: isOfNamespace,
    });
  checkReplication(afterStaged(state), { name: found.name, replication });
  checkHome(afterStaged(state), { ...found, replication, home: home ?? found.home });
  return stage(state, {
    kind: 'replication',
    namespace,
    replication,
    ...(home === undefined ? {} : { home }),
    ...(isDerived && { isDerived }),
  });
}

/**
 * Stages vnode moves. They were computed for the current ring, so nothing else may be staged.
 * @throws KvError KV_PLAN_REFUSED
 */
export function stageRebalance(
  state: ClusterMetadata,
  { moves }: ChangeOf<'stage-rebalance'>,
): ClusterMetadata {
  if (state.staged !== undefined)
    throw stagedConflict(state, 'cannot rebalance while another change is staged');
  const normal = state.members.filter(({ state: is }) => is === 'normal');
  const ids = new Set(normal.map(({ nodeId }) => nodeId));
  const lost = new Set(normal.flatMap((member) => tokensAfter(moves)(member).lost));
  if (moves.some(({ token, to }) => !lost.has(token) || !ids.has(to)))
    throw refused('the ring has changed since these vnodes were chosen');
  if (moves.length === 0 || new Set(moves.map(({ token }) => token)).size < moves.length)
    throw refused('a rebalance must move at least one vnode, and each only once');
  const bare = afterMoves(normal, moves).find(({ tokens }) => tokens.length === 0);
  if (bare !== undefined) throw refused(`${bare.name} would own no vnodes: have it leave instead`);
  return stage(state, { kind: 'rebalance', moves });
}

/**
 * Stages new racks in one entry, because a part of them may give a few nodes most of the data.
 * @throws KvError KV_PLAN_REFUSED, KV_CONFIG_INVALID
 */
export function stageRacks(
  state: ClusterMetadata,
  { racks }: ChangeOf<'stage-racks'>,
): ClusterMetadata {
  // Until the cluster opens, each node updates its member from its own `--rack`, which would undo
  // the change.
  if (!state.opened)
    throw refused(
      'the cluster holds no data yet, so it needs no plan: restart the nodes with their new --rack',
    );
  if (state.plan !== undefined) throw planRunningError(state.plan);
  const busy = new Set(state.staged?.map(nodeOf));
  const changes = racks.flatMap(({ nodeId, rack }): PlannedChange[] => {
    checkName('rack', rack);
    const member = memberOf(state, nodeId);
    if (member?.state !== 'normal' || busy.has(nodeId))
      throw stagedConflict(state, `another change is staged for ${member?.name ?? nodeId}`, {
        isInWay: (one) => nodeOf(one) === nodeId,
      });
    return member.rack === rack ? [] : [{ kind: 'rack', nodeId, rack }];
  });
  if (changes.length === 0) throw refused('no node would change its rack');
  return { ...state, staged: [...(state.staged ?? []), ...changes] };
}

/** Returns `duringPlan` for a staging entry, but only while a plan runs: it raises the log's format. */
export function duringPlanOf({ plan }: ClusterMetadata): { readonly duringPlan?: true } {
  return plan === undefined ? {} : { duringPlan: true };
}

function stage(state: ClusterMetadata, change: PlannedChange, duringPlan = false): ClusterMetadata {
  if (state.plan !== undefined && !duringPlan) throw planRunningError(state.plan);
  return { ...state, staged: [...(state.staged ?? []), change] };
}

/**
 * Discards the staged changes of one node, or all of them. Nodes staged to join lose their
 * membership and may ask again.
 * @throws KvError KV_PLAN_REFUSED
 */
export function discardStaged(state: ClusterMetadata, nodeId: NodeId | undefined): ClusterMetadata {
  const staged = state.staged ?? [];
  const dropped = nodeId === undefined ? staged : staged.filter((one) => nodeOf(one) === nodeId);
  if (dropped.length === 0) throw refused('nothing is staged');
  const left = staged.filter((one) => !dropped.includes(one));
  const joiners = dropped.flatMap((one) => (one.kind === 'join' ? [one.nodeId] : []));
  const { staged: _, ...rest } = state;
  return {
    ...rest,
    members: state.members.filter((member) => !joiners.includes(member.nodeId)),
    ...(left.length === 0 ? {} : { staged: left }),
  };
}

/** Starts a plan from all staged changes, in step `prepare`. @throws KvError KV_PLAN_REFUSED */
export function beginPlan(state: ClusterMetadata): ClusterMetadata {
  if (state.plan !== undefined) throw planRunningError(state.plan);
  const { staged: changes, ...rest } = state;
  if (changes === undefined) throw refused('nothing is staged');
  const epoch = state.epoch + 1;
  return {
    ...rest,
    members: withLeaving(state.members, changes),
    plan: { id: epoch, step: 'prepare', stepEpoch: epoch, changes, paused: false },
  };
}

/**
 * Marks exactly the nodes that the changes take out as `leaving`, which triggers the handover of
 * their votes.
 */
export function withLeaving(
  members: readonly Member[],
  changes: readonly PlannedChange[],
): readonly Member[] {
  const going = departingIn(changes);
  return members.map((member) => {
    if (going.has(member.nodeId)) return { ...member, state: 'leaving' };
    return member.state === 'leaving' ? { ...member, state: 'normal' } : member;
  });
}

const FOLLOWS: Readonly<Record<PlanStep, PlanStep | 'done'>> = {
  prepare: 'write-both',
  'write-both': 'read-new',
  'read-new': 'done',
};

/**
 * Advances, completes or cancels the plan.
 * @throws KvError KV_EPOCH_CHANGED if the plan is at another step, KV_PLAN_REFUSED
 */
export function stepPlan(
  state: ClusterMetadata,
  { plan: id, to }: ChangeOf<'step-plan'>,
): ClusterMetadata {
  if (to === 'cancelled' && state.plan?.interrupted?.id === id) {
    const { interrupted, ...running } = state.plan;
    return { ...withoutJoiners(state, interrupted), plan: running };
  }
  const plan = requirePlan(state, id);
  if (to === 'cancelled') return cancelPlan(state, plan);
  if (FOLLOWS[plan.step] !== to)
    throw new KvError(
      'KV_EPOCH_CHANGED',
      `plan ${id} is in step ${plan.step} and cannot advance to ${to}`,
    );
  const epoch = state.epoch + 1;
  if (to !== 'done')
    return { ...state, plan: { ...plan, step: to, stepEpoch: epoch }, placementEpoch: epoch };
  const going = departingIn(plan.changes);
  if (state.voters.some((voter) => going.has(voter)))
    throw refused('a leaving node has not handed over its vote yet');
  const { plan: _, ...rest } = state;
  const ended = endedWith(state, plan, 'done');
  const isHealed = healingPlan(state) !== undefined;
  const members = rest.members.map((one) =>
    isHealed && going.has(one.nodeId) ? { ...one, isHealed } : one,
  );
  return afterEnd(
    { ...stateAfter({ ...rest, members }, plan.changes), placementEpoch: epoch, ended },
    plan,
  );
}

/**
 * Adapts the staged changes to the ring that a plan left, and resumes the plan that it interrupted.
 * That plan is cancelled if too few nodes remain for it to finish.
 */
function afterEnd(ended: ClusterMetadata, { interrupted, origin }: TopologyPlan): ClusterMetadata {
  const { staged: before, ...rest } = ended;
  const staged = adaptChanges(ended, before);
  const state = staged.length === 0 ? rest : { ...rest, staged };
  if (interrupted === undefined) return state;
  const changes = adaptChanges(state, interrupted.changes);
  if (changes.length === 0) return { ...state, ended: endedWith(state, interrupted, 'done') };
  const members = withLeaving(state.members, changes);
  const after = stateAfter(state, changes);
  const canFinish =
    members.some((member) => member.state === 'normal') &&
    after.namespaces.every((namespace) => lackOfReplicas(after, namespace) === undefined);
  if (!canFinish) return withoutJoiners(state, interrupted);
  const stepEpoch = state.epoch + 1;
  return {
    ...state,
    members,
    plan: { ...interrupted, changes, step: 'prepare', stepEpoch, origin },
  };
}

/**
 * Cancels the running plan. Its leaving nodes become normal members again. Its dead nodes are
 * marked as spared, so that healing does not start the same removal again.
 */
function cancelPlan(state: ClusterMetadata, plan: TopologyPlan): ClusterMetadata {
  if (plan.isFinal === true) throw refusedAsFinal(state, plan);
  if (plan.step === 'read-new')
    throw refused(
      `plan ${plan.id} can no longer be cancelled: all data has moved and reads go to the new owners`,
    );
  const { plan: _, ...rest } = withoutJoiners(state, plan);
  const members = withLeaving(rest.members, []);
  const dead = departingIn(plan.changes.filter(isUrgent));
  const spared = [...new Set([...(state.healing?.spared ?? []), ...dead])];
  const healing = state.healing && { healing: { ...state.healing, spared } };
  return afterEnd({ ...rest, ...healing, members, placementEpoch: state.epoch + 1 }, plan);
}

/**
 * Records a plan as cancelled. Its joining nodes are removed permanently, because they may already
 * hold records.
 */
function withoutJoiners(
  state: ClusterMetadata,
  plan: Pick<TopologyPlan, 'id' | 'changes'>,
): ClusterMetadata {
  const joiners = new Set(plan.changes.flatMap((one) => (one.kind === 'join' ? [one.nodeId] : [])));
  return {
    ...state,
    members: state.members.map((member) =>
      joiners.has(member.nodeId) ? { ...member, state: 'removed' } : member,
    ),
    ended: endedWith(state, plan, 'cancelled'),
  };
}

/** Builds the refusal to cancel a plan that has taken writes without its forgotten nodes. */
export function refusedAsFinal(state: ClusterMetadata, plan: TopologyPlan): KvError {
  const forgotten = forgottenBy(state, plan.changes);
  const names = state.members.flatMap(({ nodeId, name }) => (forgotten.has(nodeId) ? [name] : []));
  return new KvError(
    'KV_PLAN_REFUSED',
    `plan ${plan.id} can no longer be cancelled: it forgets ${namesText(names)}, and writes may depend on the new owners; if it waits for another dead node, forget that one too`,
    { hints: [`kv job show ${jobOf(plan)}`, 'kv help node remove'] },
  );
}

/** Ended plans retained so that clients can look up their outcome. */
const ENDED_KEPT = 8;

/** Returns the list of ended plans with this one added, and the oldest dropped if it is full. */
function endedWith(
  state: ClusterMetadata,
  { id, changes }: Pick<TopologyPlan, 'id' | 'changes'>,
  end: PlanEnd,
): readonly EndedPlan[] {
  const texts = changes.map((change) => describePlanned(state, change));
  const ended = { id, end, epoch: state.epoch + 1, changes: texts };
  return [...(state.ended ?? []), ended].slice(-ENDED_KEPT);
}

/** Pauses or resumes the plan. @throws KvError KV_EPOCH_CHANGED, KV_PLAN_REFUSED */
export function pausePlan(
  state: ClusterMetadata,
  { plan: id, paused, pausedFor }: ChangeOf<'pause-plan'>,
): ClusterMetadata {
  const { pausedFor: before, ...plan } = requirePlan(state, id);
  // An operator's pause may replace an automatic one. The reverse is refused, because an automatic
  // pause ends by itself, and only an operator may end an operator's pause.
  if (plan.paused === paused && (before === undefined || pausedFor !== undefined))
    throw refused(`plan ${id} ${paused ? 'is already paused' : 'is not paused'}`);
  return { ...state, plan: { ...plan, paused, ...(pausedFor === undefined ? {} : { pausedFor }) } };
}

/** Sets the streaming rate limit. @throws KvError KV_CONFIG_INVALID */
export function limitStreams(
  state: ClusterMetadata,
  { bytesPerSecond }: ChangeOf<'limit-streams'>,
): ClusterMetadata {
  const { streamBytesPerSecond: _, ...rest } = state;
  if (bytesPerSecond === undefined) return rest;
  const min = LIMITS.planMinBytesPerSecond;
  const max = LIMITS.planMaxBytesPerSecond;
  if (bytesPerSecond < min || bytesPerSecond > max)
    throw new KvError(
      'KV_CONFIG_INVALID',
      `the stream limit must be ${formatSize(min)}/s to ${formatSize(max)}/s, not ${formatSize(bytesPerSecond)}/s`,
    );
  return { ...rest, streamBytesPerSecond: bytesPerSecond };
}

/** Returns the running plan if it has this id. @throws KvError KV_EPOCH_CHANGED */
export function requirePlan({ plan }: ClusterMetadata, id: number): TopologyPlan {
  if (plan?.id === id) return plan;
  if (plan?.interrupted?.id === id)
    throw new KvError(
      'KV_PLAN_REFUSED',
      `plan ${jobOf({ id })} is interrupted, and resumes when ${jobOf(plan)} ends`,
      { hints: [`kv job watch ${jobOf(plan)}`] },
    );
  throw new KvError('KV_EPOCH_CHANGED', `plan ${id} is not running`);
}

function isStaged(state: ClusterMetadata, nodeId: NodeId): boolean {
  return departingIn(state.staged ?? []).has(nodeId);
}

/** Returns the nodes that leave or are replaced. */
export function departingIn(changes: readonly PlannedChange[]): ReadonlySet<NodeId> {
  const ids = changes.flatMap((one) => {
    if (one.kind === 'leave') return [one.nodeId];
    return one.kind === 'join' && one.replaces !== undefined ? [one.replaces] : [];
  });
  return new Set(ids);
}

function nodeOf(change: PlannedChange): NodeId | undefined {
  return 'nodeId' in change ? change.nodeId : undefined;
}

/** Builds the refusal of a change that must wait for the running plan. */
export function planRunningError(plan: TopologyPlan): KvError {
  const job = jobOf(plan);
  return new KvError('KV_PLAN_REFUSED', `plan ${job} is running, and only one can run at a time`, {
    hints: [`kv job watch ${job}`],
  });
}

function refused(message: string): KvError {
  return new KvError('KV_PLAN_REFUSED', message);
}

/** Returns the streaming rate limit for each receiving node, in bytes per second. */
export function streamRateOf({
  streamBytesPerSecond,
}: Pick<ClusterMetadata, 'streamBytesPerSecond'>): number {
  return streamBytesPerSecond ?? LIMITS.planBytesPerSecond;
}
