import type { ClusterMetadata, Namespace } from '../metadata/cluster-metadata.js';
import { memberOf } from '../metadata/member-of.js';
import { countIn, effectiveReplication, ringMembers } from '../metadata/replication.js';
import { afterMoves } from '../ring/rebalance.js';
import { stateAfter } from './planned-state.js';
import type { PlannedChange } from './topology-plan.js';

/**
 * Adapts staged or interrupted changes to the ring as a finished plan has left it. A change whose
 * node is gone is dropped. A replacement of a node that is gone becomes a plain join.
 */
export function adaptChanges(
  state: ClusterMetadata,
  changes: readonly PlannedChange[] = [],
): readonly PlannedChange[] {
  return changes.flatMap((change): readonly PlannedChange[] => {
    if (change.kind === 'replication') return [change];
    if (change.kind === 'rebalance') return adaptMoves(state, change);
    if (memberOf(state, change.nodeId)?.state === 'removed') return [];
    if (change.kind !== 'join' || change.replaces === undefined) return [change];
    const dead = memberOf(state, change.replaces);
    if (dead !== undefined && dead.state !== 'removed') return [{ ...change, tokens: dead.tokens }];
    const taken = new Set(state.members.flatMap(({ tokens }) => tokens));
    const tokens = change.tokens.filter((token) => !taken.has(token));
    return [{ ...change, tokens, replaces: undefined }];
  });
}

/**
 * Keeps the moves whose token and receiver are still in the ring. Drops the whole change if none is
 * left, or if a member would end without tokens.
 */
function adaptMoves(
  state: ClusterMetadata,
  change: Extract<PlannedChange, { kind: 'rebalance' }>,
): readonly PlannedChange[] {
  const owners = ringMembers(state);
  const tokens = new Set(owners.flatMap((member) => member.tokens));
  const ids = new Set(owners.map(({ nodeId }) => nodeId));
  const moves = change.moves.filter(({ token, to }) => tokens.has(token) && ids.has(to));
  const emptiesNode = afterMoves(owners, moves).some((member) => member.tokens.length === 0);
  return moves.length === 0 || emptiesNode ? [] : [{ ...change, moves }];
}

/** Returns the state after the running plan and the plan that it interrupted. */
function afterPlans(state: ClusterMetadata): ClusterMetadata {
  const { plan } = state;
  if (plan === undefined) return state;
  const after = stateAfter(state, plan.changes);
  return stateAfter(after, adaptChanges(after, plan.interrupted?.changes));
}

/** Returns the state after all plans and staged changes. */
export function afterStaged(state: ClusterMetadata): ClusterMetadata {
  if (state.plan === undefined) return stateAfter(state, state.staged ?? []);
  const after = afterPlans(state);
  return stateAfter(after, adaptChanges(after, state.staged));
}

/** Explains why the members of `after` could not store a namespace. Undefined if they can. */
export function lackOfReplicas(
  after: ClusterMetadata,
  namespace: Pick<Namespace, 'name' | 'replication' | 'home'>,
): string | undefined {
  const { name, home } = namespace;
  const kept = effectiveReplication(after, namespace);
  if (home !== undefined && countIn(kept, home) === 0)
    return `namespace ${name} would have no replicas in its home data centre, ${home}: move its home first`;
  if (Object.values(kept).some((count) => count > 0)) return undefined;
  return `namespace ${name} would have no replicas: no nodes remain in its data centres`;
}
