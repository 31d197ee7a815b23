import type { PinnedSpace } from '../core/views/pinned-views.js';

/** Measures the files that a node keeps on its data disk outside the store. */
export type MeasurePinnedFiles = (node: {
  readonly nodeId: string;
  readonly name: string;
}) => Promise<{
  readonly spaces: readonly PinnedSpace[];
  /** The number of backup files that were examined, which is the cost. */
  readonly files: number;
}>;
