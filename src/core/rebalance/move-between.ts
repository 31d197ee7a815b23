import { memoizeLazyPair } from '../../stdx/memoize-pair.js';
import { each } from '../../stdx/steps.js';
import type { NodeId } from '../metadata/cluster-metadata.js';
import type { Placement } from '../ring/placement.js';
import { changedPieces } from '../ring/ring-pieces.js';
import { distanceBetween, RING_SIZE } from '../ring/token.js';

/** A part of a range, with its owners before and after the plan. */
export interface MovedPiece {
  /** The index of its range in the current ring. */
  readonly range: number;
  readonly old: readonly NodeId[];
  readonly next: readonly NodeId[];
}

/** Compares two placements: what changes owners, the share that each node gains and loses, and the sources. */
export const moveBetween = memoizeLazyPair(function* (now: Placement, after: Placement) {
  const pieces: MovedPiece[] = [];
  const gains = new Map<NodeId, number>();
  const losses = new Map<NodeId, number>();
  const sources = new Set<NodeId>();
  yield* each(yield* changedPieces(now, after).steps(), ({ start, end }) => {
    const old = now.replicaSetOf(start);
    const next = after.replicaSetOf(start);
    const share = distanceBetween(start, end) / RING_SIZE;
    pieces.push({ range: now.ring.rangeIndexOf(start), old, next });
    for (const id of next) if (!old.includes(id)) gains.set(id, (gains.get(id) ?? 0) + share);
    for (const id of old) if (!next.includes(id)) losses.set(id, (losses.get(id) ?? 0) + share);
    if (isCopied({ old, next })) for (const id of old) sources.add(id);
  });
  // Sum the shares in steps now, because every caller reads them next.
  for (const placement of [now, after]) yield* placement.summed.steps();
  return { pieces, gains, losses, sources };
});

/** Whether a range gains an owner, so that its data must be copied. */
export function isCopied({ old, next }: Pick<MovedPiece, 'old' | 'next'>): boolean {
  return next.some((nodeId) => !old.includes(nodeId));
}
