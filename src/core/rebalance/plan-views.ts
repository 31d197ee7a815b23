/** One node's progress in a plan. */
export interface PlanReport {
  /** The plan id, and the epoch that started the reported step. */
  readonly plan: number;
  readonly stepEpoch: number;
  /** This node has finished its work for the step. */
  readonly isDone: boolean;
  /** Ranges assigned to this node in this step, and how many are done. */
  readonly ranges: number;
  readonly rangesDone: number;
  /** Record bytes moved for the plan since this process started. */
  readonly movedBytes: number;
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
