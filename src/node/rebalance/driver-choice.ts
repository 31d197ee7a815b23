import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { LivenessService } from '../services.js';

/** The liveness information used to choose the plan driver. */
export type DriverLiveness = Pick<LivenessService, 'stateOf' | 'hasFailed'>;

/** Returns the nodes that share the repair of the ranges that no node gains, in the current step. */
export function sharersOf({ plan, members }: ClusterMetadata): readonly NodeId[] {
  if (plan?.isShared !== true || plan.step !== 'write-both') return [];
  const staying = members.filter((one) => one.state === 'normal' && one.isForgotten !== true);
  return staying.map(({ nodeId }) => nodeId);
}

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
