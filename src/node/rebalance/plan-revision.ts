import { leafRunsOf, type LeafRun } from '../../core/hash-tree/leaf-runs.js';
import type { ChangeOf, Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import { clusterViewOf, placeRings, type ClusterView } from '../../core/metadata/cluster-view.js';
import { forgottenNextOwners, revisePlan } from '../../core/rebalance/forget-entries.js';
import { movingRanges, rangesWithin } from '../../core/rebalance/owner-ranges.js';
import { memoizeLazyPair } from '../../stdx/memoize-pair.js';
import { each, type Steps } from '../../stdx/steps.js';
import { keepsReplicas } from './check-replicas-remain.js';
import type { RunsByNode } from './gained-runs.js';

/** An entry that takes one forgotten node out of the planned ring, and the view after it. */
interface Revision {
  readonly entry: ChangeOf<'revise-plan'>;
  readonly view: ClusterView;
}

const known = new WeakMap<ClusterView, Revision | undefined>();

/**
 * Returns the revision that follows the current `write-both` step, if any. A forgotten node stays
 * on the ring if a namespace needs its data centre and no other node is there.
 */
export function revisionOf(view: ClusterView): Revision | undefined {
  return known.getOrInsertComputed(view, findRevision);
}

/** Returns the slots that each node receives no writes for now, but gains through the revision. */
export function revisedRuns(view: ClusterView, namespace: Namespace): Steps<RunsByNode> {
  return runsByGainer(view, namespace).steps();
}

const runsByGainer = memoizeLazyPair(function* (view: ClusterView, namespace: Namespace) {
  const runs = new Map<NodeId, LeafRun[]>();
  const revised = revisionOf(view)?.view;
  if (revised === undefined) return runs;
  yield* placeRings(revised);
  // Only a range that moves under the revised plan can have a new writer. A revision only removes
  // tokens, so each current range lies within one revised range.
  const ranges = rangesWithin(view, namespace, yield* movingRanges(revised, namespace).steps());
  yield* each(ranges, ({ start, end, owners }) => {
    for (const nodeId of revised.ownersOf(namespace, start).write) {
      if (owners.write.includes(nodeId)) continue;
      runs.getOrInsert(nodeId, []).push(...leafRunsOf(start, end));
    }
  });
  return runs;
});

function findRevision(view: ClusterView): Revision | undefined {
  const { metadata } = view;
  const { plan } = metadata;
  if (plan?.step !== 'write-both') return undefined;
  for (const without of forgottenNextOwners(metadata)) {
    const entry = { kind: 'revise-plan', plan: plan.id, without } as const;
    const after = revisePlan(metadata, entry);
    if (keepsReplicas(after)) return { entry, view: clusterViewOf(after, view) };
  }
  return undefined;
}
