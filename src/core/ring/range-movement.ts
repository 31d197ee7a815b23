import { Placement, type Replication } from './placement.js';
import type { Ring } from './ring.js';
import { distanceBetween, RING_SIZE, type Token } from './token.js';

/**
 * The data stored after a change, and the part that is new to its node. A value of 1 is one copy of
 * the whole ring.
 */
export interface Movement {
  readonly copies: number;
  readonly moved: number;
}

/**
 * Computes how much data moves to new owners when `before` becomes `after`. Neither ring may be
 * empty.
 */
export function movementBetween(before: Ring, after: Ring, replication: Replication): Movement {
  const old = Placement.of(before, replication);
  const now = Placement.of(after, replication);
  let copies = 0;
  let moved = 0;
  for (const { start, end } of piecesOf(before, after)) {
    const share = distanceBetween(start, end) / RING_SIZE;
    const had = old.replicaSetOf(start);
    const has = now.replicaSetOf(start);
    copies += share * has.length;
    moved += share * has.filter((nodeId) => !had.includes(nodeId)).length;
  }
  return { copies, moved };
}

interface Piece {
  readonly start: Token;
  readonly end: Token;
}

/**
 * Splits the token space at the tokens of both rings, so that each piece lies in one range of each.
 */
function piecesOf(a: Ring, b: Ring): readonly Piece[] {
  const starts = [...a.ranges(), ...b.ranges()].map((range) => range.start);
  const cuts = [...new Set(starts)].sort((x, y) => x - y);
  return cuts.map((start, i) => ({ start, end: cuts[(i + 1) % cuts.length]! }));
}
