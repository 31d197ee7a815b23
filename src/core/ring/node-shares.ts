import type { NodeId } from '../metadata/cluster-metadata.js';
import { gainersOf, losersOf, type OwnerPiece } from './owner-pieces.js';

/** A node's primary and replicated shares of all tokens, 0..1, on the current and next rings. */
export interface NodeShares {
  readonly primary: number;
  readonly holds: number;
  readonly primaryNext: number;
  readonly holdsNext: number;
  /** The shares that the node owns on only one of the two rings. */
  readonly gains: number;
  readonly loses: number;
}

const NOTHING: NodeShares = {
  primary: 0,
  holds: 0,
  primaryNext: 0,
  holdsNext: 0,
  gains: 0,
  loses: 0,
};

/** Returns a lookup of each node's shares. A node that owns nothing gets zeros. */
export function nodeShares(pieces: readonly OwnerPiece[]): (nodeId: NodeId) => NodeShares {
  const sums = new Map<NodeId, { -readonly [K in keyof NodeShares]: number }>();
  const add = (nodeIds: readonly (NodeId | undefined)[], to: keyof NodeShares, share: number) => {
    for (const nodeId of nodeIds) {
      if (nodeId === undefined) continue;
      const sum = sums.getOrInsert(nodeId, { ...NOTHING });
      sum[to] += share;
    }
  };
  for (const piece of pieces) {
    add([piece.now[0]], 'primary', piece.share);
    add(piece.now, 'holds', piece.share);
    add([piece.next[0]], 'primaryNext', piece.share);
    add(piece.next, 'holdsNext', piece.share);
    add(gainersOf(piece), 'gains', piece.share);
    add(losersOf(piece), 'loses', piece.share);
  }
  return (nodeId) => sums.get(nodeId) ?? NOTHING;
}
