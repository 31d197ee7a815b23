import { failureExposureOf } from '../../core/ring/failure-exposure.js';
import { imbalanceOf, imbalanceWithinRacks, ownershipOf } from '../../core/ring/ownership.js';
import { movementBetween } from '../../core/ring/range-movement.js';
import { Ring } from '../../core/ring/ring.js';
import { replicationOf, type RingLayout } from './ring-layout.js';

/** A ring's balance and its exposure to two simultaneous node failures. */
export interface RingFigures {
  /**
   * Highest replicated ownership divided by the mean. With racks, the worst ratio within any rack.
   */
  readonly replicated: number;
  /** The same ratio for primary ranges, over the whole ring. */
  readonly primary: number;
  readonly replicaSets: number;
  /** Fraction of node pairs whose failure leaves some range without a quorum. */
  readonly fatalPairs: number;
}

/** The data movement caused by one membership change. */
export interface MoveFigures {
  /** Fraction of all replicas that move to a new node. */
  readonly moved: number;
  /** The same amount in fair shares, where 1 is the mean load of a node in the larger ring. */
  readonly fairShares: number;
  /** `RingFigures.replicated` after the change. */
  readonly replicated: number;
}

export function ringFiguresOf(ring: Ring, layout: RingLayout): RingFigures {
  const replication = replicationOf(layout);
  const owners = ownershipOf(ring, replication);
  return {
    replicated: imbalanceWithinRacks(owners),
    primary: imbalanceOf(owners.map((owner) => owner.primary)),
    ...failureExposureOf(ring, replication),
  };
}

/** Measures data movement between two rings that differ by one node. */
export function moveFiguresOf(before: Ring, after: Ring, layout: RingLayout): MoveFigures {
  const replication = replicationOf(layout);
  const { copies, moved } = movementBetween(before, after, replication);
  const greater = Math.max(before.members.length, after.members.length);
  return {
    moved: moved / copies,
    fairShares: (moved / copies) * greater,
    replicated: imbalanceWithinRacks(ownershipOf(after, replication)),
  };
}

/** The ring without the node at this index. */
export function without(ring: Ring, index: number): Ring {
  return Ring.of(ring.members.filter((_, i) => i !== index));
}
