import type { Replication } from './placement.js';
import { Ring } from './ring.js';
import { allocateTokens, type Allocation } from './token-allocation.js';
import type { Place } from './topology.js';

/**
 * Nodes that join one at a time, with `tokensEach` tokens each. Node ids are numbered in join
 * order.
 */
export interface Growth {
  readonly places: readonly Place[];
  readonly tokensEach: number;
  readonly replication: Replication;
  readonly random: () => number;
  /** The token allocator. Defaults to the one a real cluster uses. */
  readonly allocate?: (allocation: Allocation) => readonly number[];
}

/** Yields the ring after each join. */
export function* growingRing(growth: Growth): Generator<Ring, void, undefined> {
  const { tokensEach: count, replication, random, allocate = allocateTokens } = growth;
  let ring = Ring.of([]);
  for (const [i, joiner] of growth.places.entries()) {
    const tokens = allocate({ ring, joiner, count, replication, random });
    const nodeId = i.toString().padStart(5, '0');
    ring = Ring.of([...ring.members, { nodeId, tokens, ...joiner }]);
    yield ring;
  }
}
