/**
 * Limits for a store's queues, caches and background work. Sizes are in bytes, times in
 * milliseconds. Rates are in `pacing/pace-limits.ts`.
 */
export const STORE_LIMITS = {
  /** Maximum size of a writer batch, unless it is a single larger record. */
  writerBatchBytes: 1024 * 1024,
  /** Mutations waiting for the writer loop, in bytes, before `overloaded`. */
  writerQueueBytes: 32 * 1024 * 1024,
  /** The queue limit for sweeps, streams and other background mutations. */
  writerBackgroundQueueBytes: 8 * 1024 * 1024,
  /** The part of that limit for runs of records, which are admitted or refused whole. */
  writerRunBytes: 7 * 1024 * 1024,
  /** The share of each batch for background mutations while live ones are waiting. */
  writerBackgroundBatchBytes: 256 * 1024,
  /**
   * Deadline for a background change to a record. After it, the caller must check the record again.
   */
  backgroundSwapMs: 10_000,
  /**
   * Interval between sweeps of expired values, interval between full index scans, and delay after a
   * failure.
   */
  sweepEveryMs: 1_000,
  sweepAgainMs: 60_000,
  sweepAfterFailureMs: 60_000,
  /**
   * The sweeper speeds up once it is `sweepBehindMs` behind, and runs at full speed from
   * `sweepUrgentMs`.
   */
  sweepBehindMs: 15 * 60_000,
  sweepUrgentMs: 60 * 60_000,
  /**
   * Interval between checks for records of dropped namespaces, and their idle ratio. A check steps
   * over every deleted entry that is not compacted yet.
   */
  droppedEveryMs: 15_000,
  droppedIdleRatio: 100,
  /**
   * When to clean up unowned ranges: after an ownership change, periodically, and after a failure.
   */
  leftoverAfterMs: 10_000,
  leftoverEveryMs: 3_600_000,
  leftoverAgainMs: 60_000,
  /**
   * The scrub reads every record once per cycle to detect corruption. The first pass is delayed
   * because the store is busy after startup.
   */
  scrubCycleMs: 7 * 24 * 3_600_000,
  scrubFirstMs: 10 * 60_000,
  /** The bounds of `--scrub-interval`. */
  scrubCycleMinMs: 60_000,
  scrubCycleMaxMs: 365 * 24 * 3_600_000,
  scrubPageBytes: 256 * 1024,
  /**
   * The table check at startup ends when it reaches either limit. Reads verify their blocks anyway.
   */
  tableCheckAtStartBytes: 512 * 1024 * 1024,
  tableCheckAtStartMs: 10_000,
  /**
   * Unhealed corrupt records that the scrub tracks, and the interval for rechecking them or
   * retrying after a failure.
   */
  scrubMaxPending: 1_024,
  scrubAgainMs: 60_000,
  /** Checksum failures tracked, and how long they are reported. */
  corruptRemembered: 4_096,
  corruptReportMs: 24 * 3_600_000,
  /** How often the scrub position is persisted. */
  scrubNoteMs: 5 * 60_000,
  /** Table bytes per step of a manual compaction. */
  compactPartBytes: 64 * 1024 * 1024,
  /** A verification stops if its status is not polled for this long. */
  verifyLeaseMs: 30_000,
  /** Time limit for counting tombstones. After it, the count is a lower bound. */
  tombstoneCountMs: 1_500,
  /** Delay before a purge retries when the store has no room for its changes. */
  purgeAgainMs: 1_000,
  /** The runs of tombstones and expired values that scans remember. */
  deadRuns: {
    /** The most runs of each kind, and the fewest records in one. */
    capacity: 8_192,
    minRecords: 8,
    /** A walk looks for a known run after this many dead records in a row. */
    seekAfter: 4,
    /** The records that a walk reads with one iterator. */
    iteratorRecords: 2_048,
    /** A value joins a run only this long after its expiry. */
    marginMs: 1_000,
  },
  /** The fewest deleted keys that the store remembers for serial pages, and half of the most. */
  recentDeaths: 8_192,
  /**
   * Cache size for hash tree pages across all namespaces. A batch's dirty pages may exceed it until
   * later batches write them.
   */
  treeCacheBytes: 32 * 1024 * 1024,
  /**
   * Throttle for writing hash tree pages: record bytes per page byte, and maximum pages per batch.
   */
  treeRecordBytesPerPageByte: 64,
  treePagesPerBatch: 16,
  /** Maximum pages per batch while the cache is over its limit. */
  treePagesPerFullBatch: 256,
  /**
   * Batches and bytes of hash tree deltas not yet written to pages. Startup replays them, so pages
   * are written faster above these limits.
   */
  treeDeltas: 16_384,
  treeDeltaBytes: 16 * 1024 * 1024,
  /** Retry delay after failing to compute part of the hash tree from its records. */
  treeAgainMs: 5_000,
  /** How long computing or verifying the hash tree works at a time on a node without clients. */
  treeWorkMs: 20,
  /**
   * A slot with more than `slotRecords` records is divided into spans of at most `spanRecords`. A
   * full slot has 95,000.
   */
  slotRecords: 4_096,
  spanRecords: 1_024,
  /** Retry delay after an unreadable record has prevented a split. */
  spanAgainMs: 60_000,
  /**
   * Free disk space below which writes stop, and how often it is checked. The reserve covers what
   * LevelDB needs to keep running:
   *
   * - A level compaction rewrites a table and those it overlaps before deleting them (about 13 of 4
   *   MiB).
   * - A level 0 compaction that has fallen behind rewrites up to five buffers (320 MiB).
   * - Two write buffers are held in memory and in logs (128 MiB).
   * - About 50 MiB can arrive between two checks.
   */
  diskReserveBytes: 512 * 1024 * 1024,
  /** The smallest `--memory`, and the largest record cache. */
  memoryBytesMin: 256 * 1024 * 1024,
  recordCacheBytesMax: 32 * 1024 * 1024 * 1024,
  diskPollMs: 2_000,
  /** A node is not ready while a disk operation has been pending for this long. */
  diskStallMs: 10_000,
  /** Reads of serial state gathered into one `getMany`. */
  readBatchKeys: 512,
  /** Reads waiting for the store before `overloaded`. */
  readQueueKeys: 65_536,
  /** Reads that may wait for the disk at once, unless the storage options say otherwise. */
  diskReads: 64,
} as const;
