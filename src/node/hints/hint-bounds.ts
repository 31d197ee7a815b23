import type { ClusterSettings } from '../../core/settings.js';

/** Size limits for the hints on one node. */
export type HintBounds = Pick<ClusterSettings, 'hintTargetBytes' | 'hintTotalBytes'>;

/** Bytes of hints currently stored. */
export interface HintLoad {
  readonly targetBytes: number;
  readonly totalBytes: number;
}

/** Scales the cluster's limits to the node's space for hints, if it has a figure of its own. */
export function boundsOf(cluster: HintBounds, spaceBytes: number | undefined): HintBounds {
  if (spaceBytes === undefined) return cluster;
  const targetShare = cluster.hintTargetBytes / cluster.hintTotalBytes;
  return { hintTargetBytes: spaceBytes * targetShare, hintTotalBytes: spaceBytes };
}

/** Returns the limit that a new hint would exceed, or undefined if it fits. */
export function refusalOf(
  load: HintLoad,
  sizeBytes: number,
  bounds: HintBounds,
): 'target' | 'total' | undefined {
  if (load.targetBytes + sizeBytes > bounds.hintTargetBytes) return 'target';
  return load.totalBytes + sizeBytes > bounds.hintTotalBytes ? 'total' : undefined;
}

/** Returns the time until a hint expires, clamped between zero and the full window. */
export function windowLeftMs(storedMs: number, nowMs: number, windowMs: number): number {
  return Math.min(windowMs, Math.max(0, storedMs + windowMs - nowMs));
}
