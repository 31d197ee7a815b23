import type { ClusterSettings } from '../settings.js';
import type { Member, Namespace } from './cluster-metadata.js';

/** The members that own ranges: a joining node has none yet, a removed one has none any more. */
export function ringMembers<M extends Pick<Member, 'state'>>(state: {
  readonly members: readonly M[];
}): readonly M[] {
  return state.members.filter((member) => member.state === 'normal' || member.state === 'leaving');
}

/** As much of a cluster as says how many copies there can be. */
interface ReplicatedState {
  readonly members: readonly Pick<Member, 'state' | 'dc'>[];
  readonly settings: Pick<ClusterSettings, 'defaultReplicationFactor'>;
}

/** Copies that a namespace really keeps in each data centre that has nodes: min(factor, eligible nodes). */
export function effectiveReplication(
  state: ReplicatedState,
  namespace: Pick<Namespace, 'replication'>,
): Readonly<Record<string, number>> {
  const nodes = new Map<string, number>();
  for (const { dc } of ringMembers(state)) nodes.set(dc, (nodes.get(dc) ?? 0) + 1);
  const wanted = (dc: string): number =>
    namespace.replication === undefined
      ? state.settings.defaultReplicationFactor
      : (namespace.replication[dc] ?? 0);
  return Object.fromEntries([...nodes].map(([dc, count]) => [dc, Math.min(wanted(dc), count)]));
}

/** Copies that a namespace is to keep in a data centre, and those that it keeps: fewer where there are too few nodes. */
export interface CentreCopies {
  readonly dc: string;
  readonly wanted: number;
  readonly kept: number;
}

/** The copies of a namespace in each data centre that has nodes, or is to keep some. */
export function copiesByCentre(
  state: ReplicatedState,
  namespace: Pick<Namespace, 'replication'>,
): readonly CentreCopies[] {
  const kept = effectiveReplication(state, namespace);
  const { replication } = namespace;
  const usual = replication === undefined ? state.settings.defaultReplicationFactor : 0;
  const dcs = Object.keys({ ...kept, ...replication });
  return dcs.map((dc) => ({ dc, wanted: replication?.[dc] ?? usual, kept: kept[dc] ?? 0 }));
}
