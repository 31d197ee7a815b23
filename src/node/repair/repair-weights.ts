import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { storedBytes } from '../../core/ring/bytes-of-ring.js';
import type { KeyCounts } from '../../store/api/access.js';
import type { RepairGroup } from './repair-groups.js';

/** Estimates the bytes in one replica of a group. It is at least 1. */
export type GroupWeight = (group: RepairGroup) => number;

/**
 * Estimates a group's bytes from this node's bytes per range in the same namespace. A namespace
 * that this node does not store counts like its largest.
 */
export function groupWeights(
  view: ClusterView,
  ownId: NodeId,
  counts: Pick<KeyCounts, 'of'>,
): GroupWeight {
  const perRange = new Map<number, number>();
  for (const namespace of view.metadata.namespaces) {
    const own = view.placementOf(namespace).rangesOf(ownId).length;
    const tally = counts.of(namespace.id);
    if (own > 0 && tally !== undefined) perRange.set(namespace.id, storedBytes(tally) / own);
  }
  const largest = Math.max(0, ...perRange.values());
  return ({ namespace, ranges }) => ranges * Math.max(1, perRange.get(namespace) ?? largest);
}
