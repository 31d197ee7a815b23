import { each, type Lazy, type Steps } from '../../stdx/steps.js';
import { OwnerMap, type Owners } from '../rebalance/owners.js';
import { homeAfter, stateAfter } from '../rebalance/planned-state.js';
import { Placement } from '../ring/placement.js';
import { RingPieces } from '../ring/ring-pieces.js';
import { Ring, type LazyRing } from '../ring/ring.js';
import type { Token } from '../ring/token.js';
import type { ClusterMetadata, Namespace } from './cluster-metadata.js';
import { effectiveReplication, ringMembers } from './replication.js';

/**
 * One epoch of cluster metadata and the data derived from it. A view is immutable and is replaced
 * when an entry is applied.
 */
export interface ClusterView {
  readonly metadata: ClusterMetadata;
  readonly ring: Ring;
  /** Returns a namespace's replica sets on the current ring, built once per epoch and namespace. */
  placementOf(namespace: Namespace): Placement;
  /** Returns a namespace's owners. Namespaces with equal replication share the object. */
  ownerMapOf(namespace: Namespace): OwnerMap;
  /** Returns a token's owners, both now and after the running plan. */
  ownersOf(namespace: Namespace, token: Token): Owners;
  /**
   * The ring after the running plan, available from `prepare` on. Undefined if there is no plan.
   */
  readonly planned: PlannedView | undefined;
}

/** The ring and replica placement after a plan. */
export interface PlannedView {
  readonly ring: Ring;
  placementOf(namespace: Namespace): Placement;
}

/** A ring and its placements, each built when it is first needed. */
interface Layout {
  readonly ring: LazyRing;
  readonly placed: (namespace: Namespace) => Lazy<Placement>;
}

/** The current layout of each view, and then the planned one. */
const layouts = new WeakMap<ClusterView, readonly Layout[]>();

/**
 * Builds the immutable view of a metadata state. It reuses the rings of earlier views that are still
 * right, and with them their placements. A lookup finishes whatever `placeRings` has not built yet.
 */
export function clusterViewOf(
  metadata: ClusterMetadata,
  ...before: (ClusterView | undefined)[]
): ClusterView {
  const { plan } = metadata;
  const known = before.flatMap((view) => (view && layouts.get(view)) ?? []).map(({ ring }) => ring);
  const now = layoutOf(metadata, known);
  const after = plan && stateAfter(metadata, plan.changes);
  const next = after && layoutOf(after, [now.ring, ...known], after.namespaces);
  const view = new EpochView(deepFreeze(metadata), now, next);
  layouts.set(view, next ? [now, next] : [now]);
  return Object.freeze(view);
}

/**
 * Builds a view in steps, with the rings and placements that requests need. In `prepare`, requests
 * do not need the planned ring, so it is left for later.
 */
export function* servingView(metadata: ClusterMetadata, before?: ClusterView): Steps<ClusterView> {
  yield* each(metadata.members, deepFreeze);
  const view = clusterViewOf(metadata, before);
  yield* placeRings(view, metadata.plan?.step === 'prepare' ? 1 : 2);
  return view;
}

/** Builds the current and the planned ring of a view, with their hashes, pieces and placements. */
export function* placeRings(view: ClusterView, count = 2): Steps<void> {
  for (const layout of layouts.get(view)?.slice(0, count) ?? []) {
    const ring = yield* layout.ring.built.steps();
    yield* ring.hashed.steps();
    for (const other of [ring, view.ring]) yield* RingPieces.lazy(other, ring).steps();
    for (const namespace of view.metadata.namespaces) yield* layout.placed(namespace).steps();
  }
}

/** Classes, so that the views of all epochs have the same shape and the same functions. */
class LayoutView implements PlannedView {
  readonly #layout: Layout;

  constructor(layout: Layout) {
    this.#layout = layout;
  }

  get ring(): Ring {
    return this.#layout.ring.built.get();
  }

  placementOf(namespace: Namespace): Placement {
    return this.#layout.placed(namespace).get();
  }
}

class EpochView extends LayoutView implements ClusterView {
  readonly metadata: ClusterMetadata;
  readonly planned: PlannedView | undefined;
  readonly #ownerMaps = new WeakMap<Namespace, OwnerMap>();

  constructor(metadata: ClusterMetadata, now: Layout, next: Layout | undefined) {
    super(now);
    this.metadata = metadata;
    this.planned = next && Object.freeze(new LayoutView(next));
  }

  ownersOf(namespace: Namespace, token: Token): Owners {
    return this.ownerMapOf(namespace).ownersOf(token);
  }

  ownerMapOf(namespace: Namespace): OwnerMap {
    return this.#ownerMaps.get(namespace) ?? this.#mapOwners(namespace);
  }

  #mapOwners(namespace: Namespace): OwnerMap {
    const { plan } = this.metadata;
    const placement = plan?.step === 'prepare' ? undefined : this.planned?.placementOf(namespace);
    const movesHome = homeAfter(plan, namespace) !== namespace.home;
    const planned = plan && placement && { placement, step: plan.step, movesHome };
    const map = OwnerMap.of(this.placementOf(namespace), planned);
    this.#ownerMaps.set(namespace, map);
    return map;
  }
}

/**
 * Caches a function of a namespace. Every request makes these lookups, so the key is the namespace
 * object itself.
 */
function perNamespace<T>(make: (namespace: Namespace) => T): (namespace: Namespace) => T {
  const known = new WeakMap<Namespace, T>();
  return (namespace) => {
    return known.getOrInsertComputed(namespace, () => make(namespace));
  };
}

function layoutOf(state: ClusterMetadata, known: LazyRing[], next?: readonly Namespace[]): Layout {
  const ring = Ring.lazy(ringMembers(state), known);
  const placed = perNamespace((namespace) => {
    // Callers pass the current namespace, but the plan may change its replication.
    const planned = next?.find(({ id }) => id === namespace.id) ?? namespace;
    return Placement.lazy(ring.built.get(), effectiveReplication(state, planned));
  });
  return { ring, placed };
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
