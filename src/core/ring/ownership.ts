import { Placement, type Replication } from './placement.js';
import type { Ring, RingMember } from './ring.js';

/** The fractions of all tokens for which a node is the primary, and any replica. */
export interface NodeOwnership {
  readonly member: RingMember;
  readonly primary: number;
  readonly replicated: number;
}

/**
 * Computes each node's ownership, in the order of `ring.members`. Nodes without tokens own nothing.
 */
export function ownershipOf(ring: Ring, replication: Replication): readonly NodeOwnership[] {
  const { primary, holds } = Placement.of(ring, replication).shares();
  return ring.members.map((member) => ({
    member,
    primary: primary.get(member.nodeId) ?? 0,
    replicated: holds.get(member.nodeId) ?? 0,
  }));
}

/**
 * Returns the largest share divided by the mean. The result is 1 if all shares are equal, even if
 * they are zero.
 */
export function imbalanceOf(shares: readonly number[]): number {
  const sum = shares.reduce((total, share) => total + share, 0);
  return sum === 0 ? 1 : (Math.max(...shares) * shares.length) / sum;
}

/**
 * Returns the worst imbalance of replicated ownership within any rack. Use it to evaluate an
 * allocation when racks of different sizes must hold equal shares.
 */
export function imbalanceWithinRacks(owners: readonly NodeOwnership[]): number {
  const byRack = Map.groupBy(owners, ({ member }) => JSON.stringify([member.dc, member.rack]));
  const shares = [...byRack.values()].map((rack) => rack.map(({ replicated }) => replicated));
  return Math.max(1, ...shares.map(imbalanceOf));
}
