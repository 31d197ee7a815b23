import { leafRunsOf, type LeafRun } from '../../core/hash-tree/leaf-runs.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { Placement } from '../../core/ring/placement.js';
import type { Ring } from '../../core/ring/ring.js';
import { cutsOf } from '../../core/topology/owner-ranges.js';

/** The current and planned rings, with their replica placements. */
export interface GainView {
  readonly ring: Ring;
  readonly placementOf: (namespace: Namespace) => Placement;
  readonly planned:
    { readonly ring: Ring; readonly placementOf: (namespace: Namespace) => Placement } | undefined;
}

/**
 * Returns the slots of a namespace that a node gains under the plan. Works in every step, including
 * `prepare`.
 */
export function gainedRuns(
  view: GainView,
  namespace: Namespace,
  nodeId: NodeId,
): readonly LeafRun[] {
  const { planned } = view;
  if (planned === undefined) return [];
  const [now, next] = [view.placementOf(namespace), planned.placementOf(namespace)];
  return cutsOf(view).flatMap(([start, end]) => {
    const gains =
      next.replicaSetOf(start).includes(nodeId) && !now.replicaSetOf(start).includes(nodeId);
    return gains ? leafRunsOf(start, end) : [];
  });
}
