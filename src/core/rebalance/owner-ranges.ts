import { memoize } from '../../stdx/memoize.js';
import { each, eachIndex, Lazy, type Steps } from '../../stdx/steps.js';
import type { Namespace, NodeId } from '../metadata/cluster-metadata.js';
import { changedPieces, RingPieces, type RingPiece } from '../ring/ring-pieces.js';
import type { Ring } from '../ring/ring.js';
import type { Token } from '../ring/token.js';
import type { OwnerMap, Owners } from './owners.js';

/** A token range with uniform owners, both now and after the plan. It may wrap. */
export interface OwnedRange extends RingPiece {
  readonly owners: Owners;
}

/** The inputs for splitting a ring into owned ranges. */
export interface RangeView {
  readonly ownerMapOf: (namespace: Namespace) => OwnerMap;
}

const allRanges = new WeakMap<OwnerMap, readonly OwnedRange[]>();

/**
 * Splits the whole ring at the current and planned tokens. Like the functions below, it sorts
 * ranges by start. It takes half a second for 1,200 members, so a node uses `rangesWithin`,
 * `rangesOfOwner` or `movingRanges` instead.
 */
export function ownedRanges(view: RangeView, namespace: Namespace): readonly OwnedRange[] {
  const map = view.ownerMapOf(namespace);
  return allRanges.getOrInsertComputed(map, () => withOwners(map, map.pieces().all()));
}

/** Returns the ranges that overlap any of the spans. */
export function rangesWithin(
  view: RangeView,
  namespace: Namespace,
  spans: readonly RingPiece[],
): readonly OwnedRange[] {
  const map = view.ownerMapOf(namespace);
  return withOwners(map, map.pieces().within(spans));
}

/** Returns the ranges for which a node receives writes. */
export function rangesOfOwner(
  view: RangeView,
  namespace: Namespace,
  nodeId: NodeId,
): readonly OwnedRange[] {
  const { now, planned } = view.ownerMapOf(namespace);
  const gained = planned?.placement.rangesOf(nodeId) ?? [];
  return rangesWithin(view, namespace, [...now.rangesOf(nodeId), ...gained]);
}

/** Returns the ranges that are moving. There are none during `prepare`. */
export function movingRanges(view: RangeView, namespace: Namespace): Lazy<readonly OwnedRange[]> {
  return allMoving(view.ownerMapOf(namespace));
}

const allMoving = memoize((map: OwnerMap) => new Lazy(findMoving(map)));

function* findMoving(map: OwnerMap): Steps<readonly OwnedRange[]> {
  const { now, planned } = map;
  const ranges: OwnedRange[] = [];
  const add = (piece: RingPiece): number => ranges.push(...withOwners(map, [piece]));
  if (planned?.movesHome === true)
    yield* eachIndex(map.pieces().size, (at) => add(map.pieces().at(at)), 32);
  else if (planned) yield* each(yield* changedPieces(now, planned.placement).steps(), add);
  return ranges;
}

/** Returns pieces [start, end) that each lie within one range of both rings. */
export function cutsOf({
  ring,
  planned,
}: {
  readonly ring: Ring;
  readonly planned: { readonly ring: Ring } | undefined;
}): readonly (readonly [Token, Token])[] {
  return RingPieces.of(ring, planned?.ring)
    .all()
    .map(({ start, end }) => [start, end]);
}

function withOwners(map: OwnerMap, pieces: readonly RingPiece[]): readonly OwnedRange[] {
  return pieces.map(({ start, end }) => ({ start, end, owners: map.ownersOf(start) }));
}
