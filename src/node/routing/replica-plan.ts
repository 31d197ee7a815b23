import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { mapped } from '../../stdx/filled.js';

interface PlannedReplica {
  readonly nodeId: NodeId;
  readonly dc: string;
  /** The node is dead, and the rebalance plan proceeds without it. */
  readonly isForgotten?: boolean | undefined;
}

/** The two owner sets of a moving key: in the current ring, and in the ring after the rebalance. */
export type OwnerSet = 'old' | 'next';

/**
 * The plan positions of a moving key's old and new owners. A node that keeps the key is in both.
 */
export interface PlannedMove {
  readonly old: readonly number[];
  readonly next: readonly number[];
  /** The set with complete data: `old` while data is moving, then `next`. */
  readonly reads: OwnerSet;
}

/**
 * The replicas of a key at one epoch.
 *
 * A plan does not change during a request. All keys with the same replicas share a
 * plan. Quorum accounting identifies a replica by its position in `replicas`.
 */
export interface ReplicaPlan {
  /** The metadata epoch of the plan. Replicas reject the plan after a later placement change. */
  readonly epoch: number;
  /** Namespace id. */
  readonly namespace: number;
  /** Write targets in preference order. The first is the primary. */
  readonly replicas: readonly PlannedReplica[];
  /** Set only while the key is moving. */
  readonly move?: PlannedMove | undefined;
}

/** Creates a plan. Copies its inputs so that the caller cannot mutate it later. */
export function makeReplicaPlan({ epoch, namespace, replicas, move }: ReplicaPlan): ReplicaPlan {
  return Object.freeze({
    epoch,
    namespace,
    // V8 has no fast paths for frozen arrays, and every operation reads these.
    replicas: mapped(replicas, ({ nodeId, dc, isForgotten }) =>
      Object.freeze({ nodeId, dc, isForgotten }),
    ),
    move: move && Object.freeze({ old: [...move.old], next: [...move.next], reads: move.reads }),
  });
}
