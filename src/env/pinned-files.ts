import type { PinnedSpace } from '../core/views/pinned-views.js';

/** Measures the files that a node keeps on its data disk outside the store. */
export type MeasurePinnedFiles = (node: {
  readonly nodeId: string;
  readonly name: string;
}) => Promise<readonly PinnedSpace[]>;
