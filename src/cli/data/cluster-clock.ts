import type { DescribeView } from '../../core/views/describe-views.js';

/**
 * Returns a clock that shows the time of the node that has just sent `described`. Expiry times are
 * in the cluster's time, so a fast local clock would shorten lives.
 */
export function clusterClock({ atMs }: DescribeView, localMs: () => number): () => number {
  const offsetMs = atMs === undefined ? 0 : atMs - localMs();
  return () => localMs() + offsetMs;
}
