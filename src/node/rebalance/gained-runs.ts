import { leafRunsOf, type LeafRun } from '../../core/hash-tree/leaf-runs.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { Placement } from '../../core/ring/placement.js';
import { changedPieces } from '../../core/ring/ring-pieces.js';
import type { Ring } from '../../core/ring/ring.js';
import { perPair } from '../../stdx/per-pair.js';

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
  return (
    runsByGainer(view.placementOf(namespace), planned.placementOf(namespace)).get(nodeId) ?? []
  );
}

const runsByGainer = perPair((now: Placement, next: Placement) => {
  const runs = new Map<NodeId, LeafRun[]>();
  for (const { start, end } of changedPieces(now, next))
    for (const nodeId of next.replicaSetOf(start)) {
      if (now.replicaSetOf(start).includes(nodeId)) continue;
      const own = runs.get(nodeId) ?? [];
      own.push(...leafRunsOf(start, end));
      runs.set(nodeId, own);
    }
  return runs;
});
