import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { isCountedByCentre, ownerQuorums } from '../../core/topology/owner-quorums.js';
import { cutsOf } from '../../core/topology/owner-ranges.js';
import type { Owners } from '../../core/topology/owners.js';
import type { RangesView } from '../../core/views/status-views.js';
import type { ClusterView } from '../services.js';
import { isServing, takesWrites, type ViewContext } from './context.js';

/** Ordered from worst to best. */
const COPIES = ['noQuorum', 'degraded', 'full'] as const;

interface RangeState {
  readonly copies: (typeof COPIES)[number];
  readonly isReadOnly: boolean;
}

/**
 * Counts ranges by replica availability, using the worst namespace for each range. During a plan,
 * the new owners count too.
 */
export function rangesView(context: ViewContext): RangesView {
  const { view } = context;
  const alike = servedAlike(view).map((namespaces) => ({
    namespaces,
    stateOf: rangeStates(context),
  }));
  const counts = { full: 0, degraded: 0, noQuorum: 0 };
  let readOnly = 0;
  const without = new Set<Namespace>();
  for (const [start] of cutsOf(view)) {
    const states = alike.map(({ namespaces, stateOf }) => {
      const [first] = namespaces;
      const state = stateOf(first, view.ownersOf(first, start));
      if (state.copies === 'noQuorum') for (const namespace of namespaces) without.add(namespace);
      return state;
    });
    const worst = COPIES.find((copies) => states.some((state) => state.copies === copies));
    counts[worst ?? 'full'] += 1;
    if (worst !== 'noQuorum' && states.some(({ isReadOnly }) => isReadOnly)) readOnly += 1;
  }
  const { namespaces } = view.metadata;
  const isAll = without.size === namespaces.length;
  return {
    total: counts.full + counts.degraded + counts.noQuorum,
    ...counts,
    readOnly,
    noQuorumIn: isAll ? [] : namespaces.filter((one) => without.has(one)).map(({ name }) => name),
  };
}

/**
 * Returns a function that computes a range's state. It caches by owner set, because most ranges
 * share one.
 */
function rangeStates(context: ViewContext): (namespace: Namespace, owners: Owners) => RangeState {
  const quorumsOf = ownerQuorums(context.view.metadata);
  const serves = (nodeId: string): boolean => isServing(context, nodeId);
  const writes = (nodeId: string): boolean => takesWrites(context, nodeId);
  const known = new Map<Owners, RangeState>();
  return (namespace, owners) => {
    let state = known.get(owners);
    if (state === undefined) {
      const quorums = quorumsOf(namespace, owners);
      const haveQuorum = (can: (nodeId: string) => boolean): boolean =>
        quorums.every(({ nodeIds, needed }) => nodeIds.filter(can).length >= needed);
      const isServed = haveQuorum(serves);
      state = {
        copies: !isServed ? 'noQuorum' : owners.write.every(serves) ? 'full' : 'degraded',
        isReadOnly: isServed && !haveQuorum(writes),
      };
      known.set(owners, state);
    }
    return state;
  };
}

/**
 * Groups namespaces that have the same quorum rule and the same placement, both now and after the
 * plan.
 */
function servedAlike(view: ClusterView): readonly (readonly [Namespace, ...Namespace[]])[] {
  const groups: [Namespace, ...Namespace[]][] = [];
  for (const namespace of view.metadata.namespaces) {
    const group = groups.find(
      ([first]) =>
        view.placementOf(first) === view.placementOf(namespace) &&
        view.planned?.placementOf(first) === view.planned?.placementOf(namespace) &&
        first.home === namespace.home &&
        isCountedByCentre(first) === isCountedByCentre(namespace),
    );
    if (group === undefined) groups.push([namespace]);
    else group.push(namespace);
  }
  return groups;
}
