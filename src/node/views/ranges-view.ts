import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import {
  isCountedByCentre,
  ownerQuorums,
  type OwnerQuorum,
} from '../../core/rebalance/owner-quorums.js';
import type { Owners } from '../../core/rebalance/owners.js';
import type { Token } from '../../core/ring/token.js';
import { centresOf } from '../../core/views/locations.js';
import type { RangesView } from '../../core/views/status-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { Incremental } from '../../pacing/incremental.js';
import type { Steps } from '../../stdx/steps.js';
import {
  isServing,
  presentMembers,
  unavailableNodes,
  type ViewContext,
} from '../reports/view-context.js';

/** Ordered from worst to best. */
const COPIES = ['noQuorum', 'degraded', 'full'] as const;

interface RangeState {
  readonly copies: (typeof COPIES)[number];
  readonly isReadOnly: boolean;
}

const FULL: RangeState = { copies: 'full', isReadOnly: false };

/** The latest count for each view, and the unavailable nodes that it was made for. */
const latest = new WeakMap<ClusterView, { key: string; counts: Incremental<RangesView> }>();

/**
 * Counts ranges by replica availability, using the worst namespace for each range. During a plan,
 * the new owners count too. The count is repeated only when the availability of a node changes.
 */
export function rangesView(context: ViewContext): Incremental<RangesView> {
  const { view } = context;
  const noWrites = unavailableNodes(context);
  const noReads = noWrites.filter((nodeId) => !isServing(context, nodeId));
  const key = `${noWrites.join()} ${noReads.join()}`;
  const known = latest.get(view);
  if (known?.key === key) return known.counts;
  const lacking = { reads: new Set(noReads), writes: new Set(noWrites) };
  const counts = new Incremental(countRanges(view, lacking));
  latest.set(view, { key, counts });
  return counts;
}

/** The nodes that do not serve reads, and those that do not serve writes. */
interface UnservedBy {
  readonly reads: ReadonlySet<NodeId>;
  readonly writes: ReadonlySet<NodeId>;
}

function* countRanges(view: ClusterView, lacking: UnservedBy): Steps<RangesView> {
  const alike = (lacking.writes.size === 0 ? [] : servedAlike(view)).map((namespaces) => ({
    namespaces,
    stateAt: rangeStates(view, namespaces[0], lacking),
  }));
  const counts = { full: 0, degraded: 0, noQuorum: 0 };
  let total = 0;
  let readOnly = 0;
  let work = 0;
  const without = new Set<readonly Namespace[]>();
  for (const starts of pieceStarts(view)) {
    if (work >= VIEW_LIMITS.rangesAtOnce) {
      work = 0;
      yield;
    }
    // A range that only needs counting is far cheaper than one whose owners are examined.
    work += starts.length * (alike.length + 1 / 32);
    const states: RangeState[] = [];
    for (const { namespaces, stateAt } of alike)
      for (const start of starts) {
        const state = stateAt(start);
        if (state.copies === 'noQuorum') without.add(namespaces);
        states.push(state);
      }
    const worst = COPIES.find((copies) => states.some((state) => state.copies === copies));
    total += 1;
    counts[worst ?? 'full'] += 1;
    if (worst !== 'noQuorum' && states.some(({ isReadOnly }) => isReadOnly)) readOnly += 1;
  }
  const affected = new Set([...without].flat());
  const all = userNamespaces(view.metadata.namespaces);
  const names = all.filter((one) => affected.has(one)).map(({ name }) => name);
  const isAll = names.length === all.length;
  return { total, ...counts, readOnly, noQuorumIn: isAll ? [] : names };
}

/** Yields, for each range of the current ring, the starts of the pieces that a plan cuts it into. */
function* pieceStarts(view: ClusterView): Generator<readonly Token[], void, void> {
  const { ring } = view;
  const wrapped: Token[] = [];
  let starts = wrapped;
  let next = 0;
  for (const start of rangeStarts(view)) {
    if (next < ring.size && start === ring.tokenAt(next)) {
      if (next++ > 0) yield starts;
      starts = [];
    }
    starts.push(start);
  }
  yield [...starts, ...wrapped];
}

/** Yields the tokens of the current and the planned ring, in order and each once. */
export function* rangeStarts({ ring, planned }: ClusterView): Generator<Token, void, void> {
  const next = planned?.ring ?? ring;
  for (let a = 0, b = 0; a < ring.size || b < next.size;) {
    const now = a < ring.size ? ring.tokenAt(a) : Infinity;
    const then = b < next.size ? next.tokenAt(b) : Infinity;
    if (now <= then) a += 1;
    if (then <= now) b += 1;
    yield Math.min(now, then);
  }
}

/** Returns a function that computes the state of the range that starts at a token. */
function rangeStates(
  view: ClusterView,
  namespace: Namespace,
  lacking: UnservedBy,
): (start: Token) => RangeState {
  const quorumsOf = neededQuorums(view, namespace, lacking);
  const serves = (nodeId: string): boolean => !lacking.reads.has(nodeId);
  const writes = (nodeId: string): boolean => !lacking.writes.has(nodeId);
  const stateAt = (start: Token): RangeState => {
    const owners = view.ownersOf(namespace, start);
    const quorums = quorumsOf(owners);
    const haveQuorum = (can: (nodeId: string) => boolean): boolean =>
      quorums.every(({ nodeIds, needed }) => nodeIds.filter(can).length >= needed);
    const isServed = haveQuorum(serves);
    return {
      copies: !isServed ? 'noQuorum' : owners.write.every(serves) ? 'full' : 'degraded',
      isReadOnly: isServed && !haveQuorum(writes),
    };
  };
  if (view.planned !== undefined)
    return (start) => (view.ownersOf(namespace, start).write.every(writes) ? FULL : stateAt(start));
  // Without a plan, the state depends only on each replica's data centre and availability.
  const placement = view.placementOf(namespace);
  const { ring, width } = placement;
  const kinds = ring.members.map(
    ({ nodeId, dc }) => `${dc}/${Number(serves(nodeId)) + Number(writes(nodeId))} `,
  );
  const known = new Map<string, RangeState>();
  return (start) => {
    const index = ring.rangeIndexOf(start);
    let key = '';
    for (let at = 0; at < width; at++) key += kinds[placement.memberAt(index, at)]!;
    return known.getOrInsertComputed(key, () => stateAt(start));
  };
}

/**
 * Returns the quorums that a range needs. A namespace with a local default level does without a
 * data centre that is wholly unreachable, as long as it has replicas in another.
 */
function neededQuorums(
  view: ClusterView,
  namespace: Namespace,
  lacking: UnservedBy,
): (owners: Owners) => readonly OwnerQuorum[] {
  const quorumsOf = ownerQuorums(view.metadata);
  const lost = centresOf(presentMembers({ view }))
    .flatMap(({ nodes }) => (nodes.every(({ nodeId }) => lacking.reads.has(nodeId)) ? nodes : []))
    .map(({ nodeId }) => nodeId);
  if (lost.length === 0 || !isLocal(namespace)) return (owners) => quorumsOf(namespace, owners);
  const isLost = new Set(lost);
  const local = { ...namespace, defaultLevel: 'local-quorum' };
  return (owners) => {
    const all = quorumsOf(local, owners);
    const reached = all.filter(({ nodeIds }) => !nodeIds.some((nodeId) => isLost.has(nodeId)));
    return reached.length === 0 ? all : reached;
  };
}

function isLocal({ defaultLevel }: Namespace): boolean {
  return defaultLevel === 'local-quorum' || defaultLevel === 'local-one';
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
        isLocal(first) === isLocal(namespace) &&
        isCountedByCentre(first) === isCountedByCentre(namespace),
    );
    if (group === undefined) groups.push([namespace]);
    else group.push(namespace);
  }
  return groups;
}
