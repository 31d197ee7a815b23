import { canonicalJson } from '../../core/metadata/canonical-json.js';
import type { ClusterMetadata, Namespace } from '../../core/metadata/cluster-metadata.js';
import { effectiveReplication, ringMembers } from '../../core/metadata/replication.js';
import { Placement } from '../../core/ring/placement.js';
import { Ring } from '../../core/ring/ring.js';
import { OwnerMap } from '../../core/topology/owners.js';
import { homeAfter, stateAfter } from '../../core/topology/planned-state.js';
import type { ClusterView, PlannedView } from '../services.js';

/** A view whose ring and placements the next epoch can reuse. */
export interface DerivedView extends ClusterView {
  readonly placements: Map<string, Placement>;
}

/**
 * Builds the immutable view of a metadata state. It reuses the previous ring and placements if
 * ownership is unchanged, so an epoch that only changes voters or addresses is cheap.
 */
export function clusterViewOf(metadata: ClusterMetadata, before?: DerivedView): DerivedView {
  const same = before !== undefined && isSamePlacement(before.metadata, metadata);
  const ring = same ? before.ring : Ring.of(ringMembers(metadata));
  const placements = same ? before.placements : new Map<string, Placement>();
  const placementOf = placementsOf(metadata, ring, placements);
  const planned =
    same && isSamePlan(before.metadata, metadata) ? before.planned : plannedOf(metadata);
  // Every request needs this lookup, so key it by the namespace object, which lives as long as its
  // state.
  const maps = new WeakMap<Namespace, OwnerMap>();
  const mapOf = (namespace: Namespace): OwnerMap => {
    let map = maps.get(namespace);
    if (map === undefined) {
      const { plan } = metadata;
      const after = planned?.placementOf(namespace);
      const movesHome = homeAfter(plan, namespace) !== namespace.home;
      const next = after && plan ? { placement: after, step: plan.step, movesHome } : undefined;
      map = new OwnerMap(placementOf(namespace), next);
      maps.set(namespace, map);
    }
    return map;
  };
  return Object.freeze({
    metadata: deepFreeze(metadata),
    ring,
    placements,
    placementOf,
    planned,
    ownersOf: (namespace, token) => mapOf(namespace).ownersOf(token),
  } satisfies DerivedView);
}

/**
 * Returns a lookup from namespace to placement. `known` caches placements by replication settings.
 */
function placementsOf(
  metadata: ClusterMetadata,
  ring: Ring,
  known: Map<string, Placement>,
): ClusterView['placementOf'] {
  const byNamespace = new WeakMap<Namespace, Placement>();
  return (namespace) => {
    const seen = byNamespace.get(namespace);
    if (seen !== undefined) return seen;
    const replication = effectiveReplication(metadata, namespace);
    const key = canonicalJson(replication);
    let placement = known.get(key);
    if (placement === undefined) {
      placement = Placement.of(ring, replication);
      known.set(key, placement);
    }
    byNamespace.set(namespace, placement);
    return placement;
  };
}

function plannedOf(metadata: ClusterMetadata): PlannedView | undefined {
  if (metadata.plan === undefined) return undefined;
  const after = stateAfter(metadata, metadata.plan.changes);
  const ring = Ring.of(ringMembers(after));
  const placementOf = placementsOf(after, ring, new Map());
  return Object.freeze({
    ring,
    // Callers pass the current namespace, but the plan may change its replication.
    placementOf: (namespace: Namespace) =>
      placementOf(after.namespaces.find(({ id }) => id === namespace.id) ?? namespace),
  });
}

function isSamePlacement(before: ClusterMetadata, after: ClusterMetadata): boolean {
  return before.clusterId === after.clusterId && before.placementEpoch === after.placementEpoch;
}

/**
 * Whether the planned ring is unchanged. It depends on the plan, the members and the namespaces.
 */
function isSamePlan(before: ClusterMetadata, after: ClusterMetadata): boolean {
  return (
    before.plan?.id === after.plan?.id &&
    before.members === after.members &&
    before.namespaces === after.namespaces
  );
}

/**
 * Freezes a value recursively. It skips frozen objects, which are shared between states and already
 * deeply frozen.
 */
function deepFreeze<T extends object>(value: T): T {
  if (Object.isFrozen(value)) return value;
  const parts: readonly unknown[] = Object.values(value);
  for (const part of parts) if (typeof part === 'object' && part !== null) deepFreeze(part);
  return Object.freeze(value);
}
