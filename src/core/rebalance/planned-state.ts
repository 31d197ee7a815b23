import type { Member, Namespace } from '../metadata/cluster-metadata.js';
import { afterMoves } from '../ring/rebalance.js';
import type { PlannedChange, TopologyPlan } from './topology-plan.js';

type PlannedMember = Pick<Member, 'nodeId' | 'state' | 'tokens'>;

interface Planned {
  readonly members: readonly PlannedMember[];
  readonly namespaces: readonly Pick<Namespace, 'id' | 'replication' | 'isDerived'>[];
}

/**
 * Returns the members and namespaces after the changes. Joined nodes own their tokens, and departed
 * nodes are removed.
 */
export function stateAfter<S extends Planned>(state: S, changes: readonly PlannedChange[]): S {
  return changes.reduce(afterChange, state);
}

function afterChange<S extends Planned>(state: S, change: PlannedChange): S {
  if (change.kind === 'replication') {
    const { namespace, replication, home, isDerived } = change;
    const namespaces = state.namespaces.map((one) => {
      if (one.id !== namespace) return one;
      const { isDerived: _, ...rest } = one;
      return { ...rest, replication, ...(home && { home }), ...(isDerived && { isDerived }) };
    });
    return { ...state, namespaces };
  }
  if (change.kind === 'rebalance')
    return { ...state, members: afterMoves(state.members, change.moves) };
  const members = state.members.map((member): PlannedMember => {
    if (member.nodeId !== change.nodeId) {
      const isReplaced = change.kind === 'join' && change.replaces === member.nodeId;
      return isReplaced ? { ...member, state: 'removed', tokens: [] } : member;
    }
    return change.kind === 'join'
      ? { ...member, state: 'normal', tokens: change.tokens }
      : { ...member, state: 'removed', tokens: [] };
  });
  return { ...state, members };
}

/** Returns a namespace's home data centre after the running plan. */
export function homeAfter(
  plan: TopologyPlan | undefined,
  { id, home }: Partial<Pick<Namespace, 'id' | 'home'>>,
): string | undefined {
  for (const change of plan?.changes ?? [])
    if (change.kind === 'replication' && change.namespace === id) return change.home ?? home;
  return home;
}
