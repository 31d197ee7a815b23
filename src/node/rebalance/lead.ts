import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { LivenessService } from '../services.js';

/** What is known of those that may drive the plan. */
export type LeadWitness = Pick<LivenessService, 'stateOf' | 'hasFailed'>;

/**
 * Who drives the plan, as this node sees it: the first voter that is up, and has a disk. Two nodes that see it differently both drive it, which is
 * harmless: every step is one entry of the log that names what it steps from.
 */
export function leadOf(
  { voters }: Pick<ClusterMetadata, 'voters'>,
  witness: LeadWitness,
): NodeId | undefined {
  return voters.find((nodeId) => witness.stateOf(nodeId) === 'up' && !witness.hasFailed(nodeId));
}
