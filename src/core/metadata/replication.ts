import { memoize } from '../../stdx/memoize.js';
import type { ClusterSettings } from '../settings.js';
import type { Member, Namespace } from './cluster-metadata.js';
import { userNamespaces } from './restart-lease.js';

/** Returns the members that own ranges, which excludes joining and removed nodes. */
export function ringMembers<M extends Pick<Member, 'state'>>(state: {
  readonly members: readonly M[];
}): readonly M[] {
  return state.members.filter((member) => member.state === 'normal' || member.state === 'leaving');
}

/** The part of the metadata that determines replica counts. */
interface ReplicatedState {
  readonly members: readonly Pick<Member, 'state' | 'dc'>[];
  readonly settings: Pick<ClusterSettings, 'defaultReplicationFactor'>;
}

/**
 * Returns the replica count of one data centre. It reads only own properties, because a data centre
 * may be named `constructor`.
 */
export function countIn(copies: Readonly<Record<string, number>>, dc: string): number {
  return Object.hasOwn(copies, dc) ? (copies[dc] ?? 0) : 0;
}

function wantedIn(
  { settings }: ReplicatedState,
  { replication }: Pick<Namespace, 'replication'>,
  dc: string,
): number {
  return replication === undefined ? settings.defaultReplicationFactor : countIn(replication, dc);
}

const nodesByDc = memoize((members: ReplicatedState['members']) => {
  const nodes = new Map<string, number>();
  for (const { dc } of ringMembers({ members })) nodes.set(dc, (nodes.get(dc) ?? 0) + 1);
  return nodes;
});

/**
 * Returns a namespace's actual replica count in each data centre that has nodes: min(factor,
 * eligible nodes).
 */
export function effectiveReplication(
  state: ReplicatedState,
  namespace: Pick<Namespace, 'replication'>,
): Readonly<Record<string, number>> {
  const nodes = nodesByDc(state.members);
  return Object.fromEntries(
    [...nodes].map(([dc, count]) => [dc, Math.min(wantedIn(state, namespace, dc), count)]),
  );
}

/** Returns a namespace's replication, with the cluster default spelled out for each data centre. */
export function wantedReplication(
  state: ReplicatedState,
  { replication }: Pick<Namespace, 'replication'>,
): Readonly<Record<string, number>> {
  const { defaultReplicationFactor: factor } = state.settings;
  return replication ?? Object.fromEntries(ringMembers(state).map(({ dc }) => [dc, factor]));
}

/**
 * The configured and actual replica counts in a data centre. They differ when it has too few nodes.
 */
export interface CentreCopies {
  readonly dc: string;
  readonly wanted: number;
  readonly kept: number;
}

/**
 * Returns a namespace's replica counts for each data centre that has nodes or is configured for
 * replicas.
 */
export function copiesByCentre(
  state: ReplicatedState,
  namespace: Pick<Namespace, 'replication'>,
): readonly CentreCopies[] {
  const kept = effectiveReplication(state, namespace);
  const dcs = Object.keys({ ...kept, ...namespace.replication });
  return dcs.map((dc) => ({ dc, wanted: wantedIn(state, namespace, dc), kept: countIn(kept, dc) }));
}

/** Returns the data centres whose nodes are too few for the replicas that a namespace wants there. */
export function shortCentres(
  state: ReplicatedState & { readonly namespaces: readonly Namespace[] },
): ReadonlySet<string> {
  const centres = userNamespaces(state.namespaces).flatMap((one) => copiesByCentre(state, one));
  return new Set(
    centres.filter(({ wanted, kept }) => kept > 0 && kept < wanted).map(({ dc }) => dc),
  );
}

/** Whether no operator has chosen the data centres of a namespace. */
export function followsCluster(one: Pick<Namespace, 'replication' | 'isDerived'>): boolean {
  return one.replication === undefined || one.isDerived === true;
}

/** Whether the replica counts match in every data centre. */
export function sameCopies(
  a: Readonly<Record<string, number>>,
  b: Readonly<Record<string, number>>,
): boolean {
  const dcs = new Set([...Object.keys(a), ...Object.keys(b)]);
  return [...dcs].every((dc) => countIn(a, dc) === countIn(b, dc));
}
