import { leafRunsOf, type LeafRun } from '../../core/hash-tree/leaf-runs.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import { placeRings, type ClusterView } from '../../core/metadata/cluster-view.js';
import type { Placement } from '../../core/ring/placement.js';
import { changedPieces } from '../../core/ring/ring-pieces.js';
import { memoizeLazyPair } from '../../stdx/memoize-pair.js';
import { each, type Steps } from '../../stdx/steps.js';

/**
 * Returns the slots of a namespace that each node gains under the plan. Works in every step, including
 * `prepare`.
 */
export function* gainedRuns(view: ClusterView, namespace: Namespace): Steps<RunsByNode> {
  const { planned } = view;
  if (planned === undefined) return new Map();
  yield* placeRings(view);
  return yield* runsByGainer(view.placementOf(namespace), planned.placementOf(namespace)).steps();
}

export type RunsByNode = ReadonlyMap<NodeId, readonly LeafRun[]>;

const runsByGainer = memoizeLazyPair(function* (now: Placement, next: Placement) {
  const runs = new Map<NodeId, LeafRun[]>();
  yield* each(yield* changedPieces(now, next).steps(), ({ start, end }) => {
    for (const nodeId of next.replicaSetOf(start)) {
      if (now.replicaSetOf(start).includes(nodeId)) continue;
      runs.getOrInsert(nodeId, []).push(...leafRunsOf(start, end));
    }
  });
  return runs;
});
