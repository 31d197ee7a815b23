import type { ClusterMetadata, Namespace } from '../../core/metadata/cluster-metadata.js';
import { effectiveReplication, ringMembers } from '../../core/metadata/replication.js';
import { OwnerMap } from '../../core/rebalance/owners.js';
import { homeAfter, stateAfter } from '../../core/rebalance/planned-state.js';
import { Placement } from '../../core/ring/placement.js';
import { Ring } from '../../core/ring/ring.js';
import type { ClusterView, PlannedView } from '../services.js';

/**
 * Builds the immutable view of a metadata state. It reuses the rings of `before` that are still
 * right, and with them their placements. An epoch that moves no token is therefore cheap.
 */
export function clusterViewOf(metadata: ClusterMetadata, before?: ClusterView): ClusterView {
  const known = [before?.ring, before?.planned?.ring];
  const ring = Ring.of(ringMembers(metadata), known);
  const placementOf = placementsOf(metadata, ring);
  const planned = plannedOf(metadata, [ring, ...known]);
  const ownerMapOf = perNamespace((namespace) => {
    const { plan } = metadata;
    const after = planned?.placementOf(namespace);
    const movesHome = homeAfter(plan, namespace) !== namespace.home;
    const next = after && plan ? { placement: after, step: plan.step, movesHome } : undefined;
    return OwnerMap.of(placementOf(namespace), next);
  });
  return Object.freeze({
    metadata: deepFreeze(metadata),
    ring,
    placementOf,
    planned,
    ownerMapOf,
    ownersOf: (namespace, token) => ownerMapOf(namespace).ownersOf(token),
  } satisfies ClusterView);
}

/** Every request needs these lookups, so they are keyed by the namespace object. */
function perNamespace<T>(make: (namespace: Namespace) => T): (namespace: Namespace) => T {
  const known = new WeakMap<Namespace, T>();
  return (namespace) => {
    let made = known.get(namespace);
    if (made === undefined) {
      made = make(namespace);
      known.set(namespace, made);
    }
    return made;
  };
}

function placementsOf(metadata: ClusterMetadata, ring: Ring): ClusterView['placementOf'] {
  return perNamespace((namespace) => Placement.of(ring, effectiveReplication(metadata, namespace)));
}

function plannedOf(
  metadata: ClusterMetadata,
  known: readonly (Ring | undefined)[],
): PlannedView | undefined {
  if (metadata.plan === undefined) return undefined;
  const after = stateAfter(metadata, metadata.plan.changes);
  const ring = Ring.of(ringMembers(after), known);
  const placementOf = placementsOf(after, ring);
  return Object.freeze({
    ring,
    // Callers pass the current namespace, but the plan may change its replication.
    placementOf: (namespace: Namespace) =>
      placementOf(after.namespaces.find(({ id }) => id === namespace.id) ?? namespace),
  });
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
