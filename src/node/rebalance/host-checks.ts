import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { PlanCheck } from '../../core/rebalance/topology-views.js';
import type { ClusterView } from '../services.js';
import type { MovedPiece } from './plan-preview.js';

/**
 * Warns if a plan puts more replicas of a range on one machine than it had there before. Placement
 * does that only when there are fewer machines than replicas.
 */
export function hostChecks(
  { metadata: { members } }: ClusterView,
  pieces: readonly MovedPiece[],
): readonly PlanCheck[] {
  const hosts = new Map(members.map(({ nodeId, dc, host }) => [nodeId, `${dc}/${host}`]));
  const shared = (owners: readonly NodeId[]): number =>
    owners.length - new Set(owners.map((nodeId) => hosts.get(nodeId))).size;
  // On a single machine, every replica shares it, and the operator knows that.
  if (new Set(hosts.values()).size === 1) return [];
  const crowded = pieces.filter((one) => shared(one.next) > shared(one.old));
  if (crowded.length === 0) return [];
  const names = [...new Set(crowded.map(({ namespace }) => namespace.name))].join(' ');
  const message = `${crowded.length} ranges of ${names} will have several replicas on one host: add a host, or its failure takes them all`;
  return [{ name: 'nodes', passed: false, message }];
}
