import { imbalanceWithinRacks, ownershipOf } from '../../core/ring/ownership.js';
import { rebalanceMoves } from '../../core/ring/rebalance.js';
import { ringOf } from '../../core/ring/ring-layout.js';
import { nameIn } from './ring-frame.js';
import type { RingSnapshot } from './ring-snapshot.js';

/** The moves that balance a ring. */
export interface Rebalance {
  /** Tokens and the names of their new owners. */
  readonly moves: readonly { readonly token: number; readonly to: string }[];
  /** The current share of the most loaded node, relative to its rack's mean. */
  readonly imbalance: number;
}

/**
 * Chooses vnodes to move so that no node holds more than `target` times its rack's mean. Assumes
 * the default replication.
 */
export function rebalanceOf({ now }: Pick<RingSnapshot, 'now'>, target: number): Rebalance {
  const ring = ringOf(now);
  const nameOf = nameIn(now);
  const dcs = [...new Set(ring.members.map(({ dc }) => dc))];
  const { defaultReplicationFactor } = now.settings;
  const replication = Object.fromEntries(dcs.map((dc) => [dc, defaultReplicationFactor]));
  return {
    moves: rebalanceMoves(ring, { replication, target }).map(({ token, to }) => {
      return { token, to: nameOf(to) };
    }),
    imbalance: imbalanceWithinRacks(ownershipOf(ring, replication)),
  };
}
