import { Placement, type Replication } from './placement.js';
import { changedPieces } from './ring-pieces.js';
import type { Ring } from './ring.js';
import { distanceBetween, RING_SIZE } from './token.js';

/**
 * The data stored after a change, and the part that is new to its node. A value of 1 is one copy of
 * the whole ring.
 */
export interface DataMovement {
  readonly copies: number;
  readonly moved: number;
}

/**
 * Computes how much data moves to new owners when `before` becomes `after`. Neither ring may be
 * empty.
 */
export function movementBetween(before: Ring, after: Ring, replication: Replication): DataMovement {
  const old = Placement.of(before, replication);
  const now = Placement.of(after, replication);
  let moved = 0;
  for (const { start, end } of changedPieces(old, now).get()) {
    const had = old.replicaSetOf(start);
    const gained = now.replicaSetOf(start).filter((nodeId) => !had.includes(nodeId));
    moved += (distanceBetween(start, end) / RING_SIZE) * gained.length;
  }
  return { copies: now.width, moved };
}
