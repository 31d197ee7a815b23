import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import type { Clock } from '../../env/clock.js';
import type { LivenessService } from '../services.js';

export interface ClusterClocks {
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly liveness: Pick<LivenessService, 'clockOffsetMs'>;
}

/**
 * Returns the time to record in the log: this node's, or the cluster's median if this node's clock
 * is off. A revocation with a wrong time misses certificates, or refuses future ones for good.
 */
export function clusterWallMs({ clock, liveness }: ClusterClocks, state: ClusterMetadata): number {
  const offsetMs = liveness.clockOffsetMs() ?? 0;
  const isOff = Math.abs(offsetMs) > state.settings.clockSkewWarnMs;
  return Math.floor(clock.wallMs() - (isOff ? offsetMs : 0));
}
