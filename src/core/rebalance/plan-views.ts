/** The progress of a whole plan. `totalBytes` is an estimate and can fall; the others cannot. */
export interface PlanProgress {
  /** 0..1 */
  readonly share: number;
  readonly movedBytes: number;
  readonly totalBytes: number;
  /** Present once the rate is known, unless the plan is paused or has stalled. */
  readonly leftMs?: number | undefined;
  readonly bytesPerSecond?: number | undefined;
}

/** One node's progress in a plan. */
export interface PlanReport {
  /** The plan id, and the epoch that started the reported step. */
  readonly plan: number;
  readonly stepEpoch: number;
  /** This node has finished its work for the step. */
  readonly isDone: boolean;
  /** Parts of ranges that this node has in this step, once per namespace, and how many are done. */
  readonly ranges: number;
  readonly rangesDone: number;
  /** Bytes of keys and records that this node has moved for the plan. */
  readonly movedBytes: number;
  /** The furthest progress that this node knows of. */
  readonly progress?: PlanProgress | undefined;
  /** What blocks progress, or empty. */
  readonly waitsFor: string;
  /** The oldest active streams, and the number of others if there are any. */
  readonly streams: readonly PlanStream[];
  readonly moreStreams?: number | undefined;
  /** The node that throttles streaming and the reason, or empty. */
  readonly slowedBy: string;
}

/** Ranges that are being moved together. */
export interface PlanStream {
  readonly namespace: string;
  /**
   * Names of the source and destination nodes. `to` is empty if existing owners are only being
   * synchronised.
   */
  readonly from: readonly string[];
  readonly to: readonly string[];
  readonly ranges: number;
  /** Record bytes moved, in both directions. */
  readonly movedBytes: number;
  readonly forMs: number;
}
