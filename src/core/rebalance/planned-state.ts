import type { Member, Namespace } from '../metadata/cluster-metadata.js';
import { afterMoves } from '../ring/rebalance.js';
import type { PlannedChange, TopologyPlan } from './topology-plan.js';

type PlannedMember = Pick<Member, 'nodeId' | 'state' | 'tokens'>;

interface PlannedState {
  readonly members: readonly PlannedMember[];
  readonly namespaces: readonly Pick<Namespace, 'id' | 'replication' | 'isDerived'>[];
}

/**
 * Returns the members and namespaces after the changes. Joined nodes own their tokens, and departed
 * nodes are removed.
 */
export function stateAfter<S extends PlannedState>(state: S, changes: readonly PlannedChange[]): S {
  let { namespaces } = state;
  const members = new Map(state.members.map((one) => [one.nodeId, one]));
  const set = (nodeId: string | undefined, to: Partial<Member>): void => {
    const member = members.get(nodeId ?? '');
    if (member !== undefined) members.set(member.nodeId, { ...member, ...to });
  };
  for (const change of changes)
    if (change.kind === 'replication') {
      const { namespace, replication, home, isDerived } = change;
      namespaces = namespaces.map((one) => {
        if (one.id !== namespace) return one;
        const { isDerived: _, ...rest } = one;
        return { ...rest, replication, ...(home && { home }), ...(isDerived && { isDerived }) };
      });
    } else if (change.kind === 'rack') set(change.nodeId, { rack: change.rack });
    else if (change.kind === 'rebalance')
      for (const one of afterMoves([...members.values()], change.moves))
        members.set(one.nodeId, one);
    else {
      set(change.kind === 'join' ? change.replaces : change.nodeId, {
        state: 'removed',
        tokens: [],
      });
      if (change.kind === 'join') set(change.nodeId, { state: 'normal', tokens: change.tokens });
    }
  return changes.length === 0 ? state : { ...state, namespaces, members: [...members.values()] };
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
