import type { NodeId } from '../metadata/cluster-metadata.js';
import { changesOwners, gainersOf, losersOf, type OwnerPiece } from './owner-pieces.js';

/** Ring pieces grouped by the nodes that lose and gain them. */
export interface OwnerMovement {
  /** Sorted; empty if replicas are only added. */
  readonly from: readonly NodeId[];
  /** Sorted; empty if replicas are only removed. */
  readonly to: readonly NodeId[];
  readonly ranges: number;
  /** Fraction of all tokens, 0..1. */
  readonly share: number;
}

/** Groups ownership changes by losing and gaining nodes, largest share first. */
export function ownerMovements(pieces: readonly OwnerPiece[]): readonly OwnerMovement[] {
  const groups = new Map<string, OwnerMovement>();
  const counted = new Set<string>();
  for (const piece of pieces) {
    if (!changesOwners(piece)) continue;
    const from = losersOf(piece).toSorted();
    const to = gainersOf(piece).toSorted();
    const key = `${from.join()} ${to.join()}`;
    const { ranges, share } = groups.get(key) ?? { ranges: 0, share: 0 };
    const isNew = !counted.has(`${key} ${piece.range}`);
    counted.add(`${key} ${piece.range}`);
    groups.set(key, { from, to, ranges: ranges + Number(isNew), share: share + piece.share });
  }
  return [...groups.values()].sort((a, b) => b.share - a.share);
}

/** Returns the amount of data copied to new owners, where 1 is one copy of the whole ring. */
export function copiesMade(movements: readonly OwnerMovement[]): number {
  return movements.reduce((sum, { share, to }) => sum + share * to.length, 0);
}
