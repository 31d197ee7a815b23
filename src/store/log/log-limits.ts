const MIB = 1024 * 1024;

/** Sizes and intervals of a record log, in bytes and milliseconds. */
export interface LogLimits {
  /** A small log has small segments, because the active one cannot be collected. */
  readonly segmentBytes: { readonly max: number; readonly min: number };
  /** The size of the cache of records' locations. A key takes about 80 bytes. */
  readonly placeCacheBytes: number;
  /** Whichever is reached first triggers a checkpoint; together they bound the replay after a crash. */
  readonly checkpoint: {
    readonly bytes: number;
    readonly operations: number;
    readonly ms: number;
  };
  /**
   * Collection starts once garbage reaches both the ratio `from` and `minBytes`. It runs at full
   * speed at `to` and twice `minBytes`. Each recent receipt adds `receiptBytes` to both sizes.
   */
  readonly garbage: {
    readonly from: number;
    readonly to: number;
    readonly minBytes: number;
    readonly receiptBytes?: number;
  };
  /** Above this share of removals the oldest segment is collected, however much of it is live. */
  readonly removals: number;
  /** Bytes per collection or migration step. */
  readonly moveBytes: number;
  /** Maximum size of a key file relative to its segment. A larger one is not written. */
  readonly keyFileShare: number;
}

export const LOG_LIMITS: LogLimits = {
  segmentBytes: { max: 256 * MIB, min: 4 * MIB },
  placeCacheBytes: 8 * MIB,
  checkpoint: { bytes: 256 * MIB, operations: 200_000, ms: 5 * 60_000 },
  // At 29 % garbage, the log is 1.41 times the live data. The index and the segment being evacuated
  // use the rest of the 1.5 budget.
  garbage: { from: 0.25, to: 0.29, minBytes: 96 * MIB, receiptBytes: 2048 },
  removals: 0.1,
  moveBytes: 256 * 1024,
  keyFileShare: 0.05,
};
