import { settingOf, type ClusterSettings } from '../../core/settings.js';

/** Size limits for the hints on one node. */
export type HintBounds = Pick<ClusterSettings, 'hintTargetBytes' | 'hintTotalBytes'>;

/** Bytes of hints currently stored. */
export interface HintLoad {
  readonly targetBytes: number;
  readonly totalBytes: number;
}

/** A node's own figure for its space for hints. */
export interface HintSpace {
  readonly hintBytes?: number | undefined;
  /** The operator gave the figure to this node, so it overrides the cluster's setting. */
  readonly isHintSpaceSet?: boolean | undefined;
}

/** Returns a node's limits. Unless its space is set, one target gets a fixed share of the total. */
export function boundsOf(cluster: ClusterSettings, own: HintSpace): HintBounds {
  const chosenBytes = own.isHintSpaceSet === true ? undefined : settingOf(cluster, 'hint-space');
  const hintTotalBytes = chosenBytes ?? own.hintBytes ?? cluster.hintTotalBytes;
  const shareBytes = cluster.hintTargetBytes * (hintTotalBytes / cluster.hintTotalBytes);
  return { hintTargetBytes: settingOf(cluster, 'hint-peer-space') ?? shareBytes, hintTotalBytes };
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
