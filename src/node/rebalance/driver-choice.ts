import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { LivenessService } from '../services.js';

/** The liveness information used to choose the plan driver. */
export type DriverLiveness = Pick<LivenessService, 'stateOf' | 'hasFailed'>;

/**
 * Returns the plan driver as seen by this node: the first voter that is up and has a working disk.
 * Two nodes with different views may both drive. That is safe, because each step is one log entry
 * that applies only to the step before it.
 */
export function driverOf(
  { voters }: Pick<ClusterMetadata, 'voters'>,
  witness: DriverLiveness,
): NodeId | undefined {
  return voters.find((nodeId) => witness.stateOf(nodeId) === 'up' && !witness.hasFailed(nodeId));
}
