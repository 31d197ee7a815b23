import { formatSize } from '../../stdx/size.js';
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
import { checkTokens } from '../metadata/member-rules.js';
import { checkHome, checkReplication } from '../metadata/namespaces.js';
import { ringMembers } from '../metadata/replication.js';
import { afterMoves } from '../ring/rebalance.js';
import { describePlanned } from './describe-plan.js';
import { forgottenBy } from './forgotten.js';
import { stateAfter } from './planned-state.js';
import { jobOf, type PlannedChange, type PlanStep, type TopologyPlan } from './topology-plan.js';

/**
 * Stages a join. The caller must have validated the new member.
 * @throws KvError KV_JOIN_REFUSED, KV_CONFIG_INVALID
 */
export function stageJoin(
  state: ClusterMetadata,
  { member, tokens, replaces }: ChangeOf<'stage-join'>,
): ClusterMetadata {
  if (!state.opened)
    throw new KvError(
      'KV_JOIN_REFUSED',
      `cluster ${state.clusterName} holds no data, so ${member.name} can join without a plan`,
    );
  const others = afterStaged(state).members;
  if (replaces === undefined) checkTokens(tokens, others);
  else checkReplaced(state, replaces, tokens);
  const joiner: Member = { ...member, state: 'joining', tokens: [], joinedEpoch: state.epoch + 1 };
  const change: PlannedChange = { kind: 'join', nodeId: member.nodeId, tokens, replaces };
  return stage({ ...state, members: [...state.members, joiner] }, change);
}

function checkReplaced(state: ClusterMetadata, nodeId: NodeId, tokens: readonly number[]): void {
  const dead = state.members.find((member) => member.nodeId === nodeId);
  if (dead?.state !== 'normal')
    throw new KvError('KV_JOIN_REFUSED', `only a member that owns ranges can be replaced`);
  if (isStaged(state, nodeId))
    throw new KvError('KV_JOIN_REFUSED', `${dead.name} is already staged to leave or be replaced`);
  if (dead.tokens.length !== tokens.length || dead.tokens.some((token, i) => token !== tokens[i]))
    throw new KvError('KV_CONFIG_INVALID', `the tokens do not match those of ${dead.name}`);
}

/** Stages a member's departure. @throws KvError KV_PLAN_REFUSED */
export function stageLeave(
  state: ClusterMetadata,
  member: Member,
  how: Pick<ChangeOf<'stage-leave'>, 'isDead' | 'isForgotten'>,
): ClusterMetadata {
  if (member.state !== 'normal')
    throw refused(`${member.name} is ${member.state}: ${whyNot(state, member)}`);
  const { isDead, isForgotten } = how;
  if (isStaged(state, member.nodeId))
    throw refused(`${member.name} is already staged to leave or be replaced`);
  const change: PlannedChange = {
    ...{ kind: 'leave', nodeId: member.nodeId, isDead },
    ...(isForgotten === true ? { isForgotten } : {}),
  };
  const after = stage(state, change);
  if (ringMembers(afterStaged(after)).length === 0)
    throw refused(`${member.name} is the last member: no node would be left to store the data`);
  return after;
}

function whyNot({ plan }: ClusterMetadata, { state, name }: Member): string {
  if (state === 'removed') return 'it is no longer a member';
  if (plan !== undefined) return `it is part of plan p-${plan.id}, which you can cancel`;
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
  { namespace, replication, home }: ChangeOf<'stage-replication'>,
): ClusterMetadata {
  const found = state.namespaces.find(({ id }) => id === namespace);
  if (found === undefined)
    throw new KvError('KV_NAMESPACE_UNKNOWN', `no namespace has the id ${namespace}`);
  const isThere = (one: PlannedChange): boolean =>
    one.kind === 'replication' && one.namespace === namespace;
  if (state.staged?.some(isThere) === true)
    throw refused(`a replication change for ${found.name} is already staged`);
  checkReplication(afterStaged(state), { name: found.name, replication });
  checkHome(afterStaged(state), { ...found, replication, home: home ?? found.home });
  return stage(state, {
    kind: 'replication',
    namespace,
    replication,
    ...(home === undefined ? {} : { home }),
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
    throw refused('cannot rebalance while another change is staged; commit or discard it first');
  const normal = state.members.filter(({ state: is }) => is === 'normal');
  for (const { token, to } of moves) {
    const from = normal.find(({ tokens }) => tokens.includes(token));
    if (from === undefined || from.nodeId === to || normal.every(({ nodeId }) => nodeId !== to))
      throw refused('the ring has changed since these vnodes were chosen');
  }
  if (moves.length === 0 || new Set(moves.map(({ token }) => token)).size < moves.length)
    throw refused('a rebalance must move at least one vnode, and each only once');
  const bare = afterMoves(normal, moves).find(({ tokens }) => tokens.length === 0);
  if (bare !== undefined) throw refused(`${bare.name} would own no vnodes: have it leave instead`);
  return stage(state, { kind: 'rebalance', moves });
}

function stage(state: ClusterMetadata, change: PlannedChange): ClusterMetadata {
  if (state.plan !== undefined) throw refusedBeside(state.plan);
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
  if (state.plan !== undefined) throw refusedBeside(state.plan);
  const { staged: changes, ...rest } = state;
  if (changes === undefined) throw refused('nothing is staged');
  const epoch = state.epoch + 1;
  const going = goingIn(changes);
  return {
    ...rest,
    // The `leaving` state triggers the handover of a node's vote.
    members: state.members.map((member) =>
      going.has(member.nodeId) ? { ...member, state: 'leaving' } : member,
    ),
    plan: { id: epoch, step: 'prepare', stepEpoch: epoch, changes, paused: false },
  };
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
  const going = goingIn(plan.changes);
  if (state.voters.some((voter) => going.has(voter)))
    throw refused('a leaving node has not handed over its vote yet');
  const { plan: _, ...rest } = state;
  const ended = endedWith(state, plan, 'done');
  return { ...stateAfter(rest, plan.changes), placementEpoch: epoch, ended };
}

/**
 * Joining nodes are removed permanently, because they may already hold records. Leaving nodes stay.
 */
function cancelPlan(state: ClusterMetadata, plan: TopologyPlan): ClusterMetadata {
  if (plan.isFinal === true) throw refusedAsFinal(state, plan);
  if (plan.step === 'read-new')
    throw refused(
      `plan ${plan.id} can no longer be cancelled: all data has moved and reads go to the new owners`,
    );
  const joiners = new Set(plan.changes.flatMap((one) => (one.kind === 'join' ? [one.nodeId] : [])));
  const going = goingIn(plan.changes);
  const { plan: _, ...rest } = state;
  return {
    ...rest,
    members: state.members.map((member) => {
      if (joiners.has(member.nodeId)) return { ...member, state: 'removed' };
      return going.has(member.nodeId) ? { ...member, state: 'normal' } : member;
    }),
    placementEpoch: state.epoch + 1,
    ended: endedWith(state, plan, 'cancelled'),
  };
}

/** Builds the refusal to cancel a plan that has taken writes without its forgotten nodes. */
export function refusedAsFinal(state: ClusterMetadata, plan: TopologyPlan): KvError {
  const forgotten = forgottenBy(state, plan.changes);
  const names = state.members.flatMap(({ nodeId, name }) => (forgotten.has(nodeId) ? [name] : []));
  return new KvError(
    'KV_PLAN_REFUSED',
    `plan ${plan.id} can no longer be cancelled: it forgets ${names.join(' ')}, and writes may depend on the new owners; if it waits for another dead node, forget that one too`,
    { hints: [`kv job show ${jobOf(plan)}`, 'kv help node remove'] },
  );
}

/** Ended plans retained so that clients can look up their outcome. */
const ENDED_KEPT = 8;

function endedWith(
  state: ClusterMetadata,
  { id, changes }: TopologyPlan,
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
  // An operator's pause may replace an automatic pause, but not the reverse: only an operator
  // resumes it.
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
  const [least, most] = [LIMITS.planLeastBytesPerSecond, LIMITS.planMostBytesPerSecond];
  if (bytesPerSecond < least || bytesPerSecond > most)
    throw new KvError(
      'KV_CONFIG_INVALID',
      `the stream limit must be ${formatSize(least)}/s to ${formatSize(most)}/s, not ${formatSize(bytesPerSecond)}/s`,
    );
  return { ...rest, streamBytesPerSecond: bytesPerSecond };
}

/** Returns the running plan if it has this id. @throws KvError KV_EPOCH_CHANGED */
export function requirePlan({ plan }: ClusterMetadata, id: number): TopologyPlan {
  if (plan?.id === id) return plan;
  throw new KvError('KV_EPOCH_CHANGED', `plan ${id} is not running`);
}

/** Returns the state after all staged changes. */
export function afterStaged(state: ClusterMetadata): ClusterMetadata {
  return stateAfter(state, state.staged ?? []);
}

function isStaged(state: ClusterMetadata, nodeId: NodeId): boolean {
  return goingIn(state.staged ?? []).has(nodeId);
}

/** Returns the nodes that leave or are replaced. */
export function goingIn(changes: readonly PlannedChange[]): ReadonlySet<NodeId> {
  const ids = changes.flatMap((one) => {
    if (one.kind === 'leave') return [one.nodeId];
    return one.kind === 'join' && one.replaces !== undefined ? [one.replaces] : [];
  });
  return new Set(ids);
}

function nodeOf(change: PlannedChange): NodeId | undefined {
  return 'nodeId' in change ? change.nodeId : undefined;
}

function refusedBeside(plan: TopologyPlan): KvError {
  const job = jobOf(plan);
  return new KvError('KV_PLAN_REFUSED', `plan ${job} is running, and only one can run at a time`, {
    hints: [`kv job watch ${job}`],
  });
}

function refused(message: string): KvError {
  return new KvError('KV_PLAN_REFUSED', message);
}
