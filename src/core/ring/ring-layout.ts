import type { Member, Namespace } from '../metadata/cluster-metadata.js';
import { effectiveReplication, ringMembers } from '../metadata/replication.js';
import type { ClusterSettings } from '../settings.js';
import { Placement } from './placement.js';
import { Ring, type RingMember } from './ring.js';

/** The member fields that determine ownership. */
export type LayoutMember = RingMember & Pick<Member, 'name' | 'state'>;

/** The namespace fields that determine ownership. */
export type LayoutNamespace = Pick<Namespace, 'id' | 'name' | 'replication'>;

/** The subset of `ClusterMetadata` that determines ownership. */
export interface RingLayout {
  readonly members: readonly LayoutMember[];
  readonly namespaces: readonly LayoutNamespace[];
  readonly settings: Pick<ClusterSettings, 'defaultReplicationFactor'>;
}

/** A ring with one namespace's replica placement. */
export interface PlacedRing {
  readonly ring: Ring;
  readonly placement: Placement;
}

/** Builds the ring from the members that own ranges. */
export function ringOf(layout: Pick<RingLayout, 'members'>): Ring {
  return Ring.of(ringMembers(layout));
}

/** Builds the ring and the replica placement for a namespace. */
export function placedRing(layout: RingLayout, namespace: LayoutNamespace): PlacedRing {
  const ring = ringOf(layout);
  return { ring, placement: Placement.of(ring, effectiveReplication(layout, namespace)) };
}
