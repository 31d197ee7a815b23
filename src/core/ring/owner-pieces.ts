import type { NodeId } from '../metadata/cluster-metadata.js';
import { cutsOf } from '../rebalance/owner-ranges.js';
import type { PlacedRing } from './ring-layout.js';
import { distanceBetween, RING_SIZE, type Token } from './token.js';

/** A token range with uniform owners on both the current and the next ring. It may wrap. */
export interface OwnerPiece {
  /** The index of its range in the current ring, and in the next. */
  readonly range: number;
  readonly nextRange: number;
  readonly start: Token;
  /** Exclusive. Equal to `start` for the whole ring. */
  readonly end: Token;
  /** Fraction of all tokens, 0..1. */
  readonly share: number;
  /** In order of preference. */
  readonly now: readonly NodeId[];
  /** The same array as `now` if there is no next ring. */
  readonly next: readonly NodeId[];
}

/**
 * Splits the ring at its own tokens and those of the next ring, if any. Pieces are sorted by start.
 */
export function ownerPieces(now: PlacedRing, next?: PlacedRing): readonly OwnerPiece[] {
  return cutsOf({ ring: now.ring, planned: next }).map(([start, end]) => {
    const owners = now.placement.replicaSetOf(start);
    return {
      range: now.ring.rangeIndexOf(start),
      nextRange: (next ?? now).ring.rangeIndexOf(start),
      start,
      end,
      share: distanceBetween(start, end) / RING_SIZE,
      now: owners,
      next: next === undefined ? owners : next.placement.replicaSetOf(start),
    };
  });
}

/** Returns the next owners that are not current owners. */
export function gainersOf({ now, next }: Pick<OwnerPiece, 'now' | 'next'>): readonly NodeId[] {
  return next.filter((nodeId) => !now.includes(nodeId));
}

/** Returns the current owners that are not next owners. */
export function losersOf({ now, next }: Pick<OwnerPiece, 'now' | 'next'>): readonly NodeId[] {
  return now.filter((nodeId) => !next.includes(nodeId));
}

/** Whether the set of owners changes, ignoring order. */
export function changesOwners(piece: Pick<OwnerPiece, 'now' | 'next'>): boolean {
  return gainersOf(piece).length > 0 || losersOf(piece).length > 0;
}

/** Counts the ranges that the pieces belong to. */
export function rangesIn(
  pieces: readonly OwnerPiece[],
  of: 'range' | 'nextRange' = 'range',
): number {
  return new Set(pieces.map((piece) => piece[of])).size;
}
