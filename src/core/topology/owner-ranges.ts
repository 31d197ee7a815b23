import type { Namespace } from '../metadata/cluster-metadata.js';
import type { Ring } from '../ring/ring.js';
import type { Token } from '../ring/token.js';
import type { Owners } from './owners.js';
import { perView } from './per-view.js';

/** A token range with uniform owners, both now and after the plan. It may wrap. */
export interface OwnedRange {
  readonly start: Token;
  /** Exclusive. Equal to `start` for the whole ring. */
  readonly end: Token;
  readonly owners: Owners;
}

/** The inputs for splitting a ring into owned ranges. */
export interface RangeView {
  readonly ring: Ring;
  readonly planned: { readonly ring: Ring } | undefined;
  readonly ownersOf: (namespace: Namespace, token: Token) => Owners;
}

/** Splits the ring at the current and planned tokens. Ranges are sorted by start. */
export const ownedRanges = perView((view: RangeView, namespace): readonly OwnedRange[] =>
  cutsOf(view).map(([start, end]) => ({
    start,
    end,
    owners: view.ownersOf(namespace, start),
  })),
);

/** Returns pieces [start, end) that each lie within one range of both rings. */
export function cutsOf({
  ring,
  planned,
}: Pick<RangeView, 'ring' | 'planned'>): readonly (readonly [Token, Token])[] {
  const starts = ring.ranges().map(({ start }) => start);
  if (planned !== undefined) starts.push(...planned.ring.ranges().map(({ start }) => start));
  const cuts = planned === undefined ? starts : [...new Set(starts)].sort((a, b) => a - b);
  return cuts.map((start, i) => [start, cuts[(i + 1) % cuts.length]!]);
}
