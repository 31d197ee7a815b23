/** Bounds of one store: its queues, its caches, and what its work in the background takes. Sizes in bytes, times in milliseconds. */
export const STORE_LIMITS = {
  /** One turn of the writer loop takes at most this much, or one larger record. */
  writerBatchBytes: 1024 * 1024,
  /** Mutations waiting for the writer loop, in bytes, before `overloaded`. */
  writerQueueBytes: 32 * 1024 * 1024,
  /** The same for sweeps, streams and other background mutations. */
  writerBackgroundQueueBytes: 8 * 1024 * 1024,
  /** What the background gets of each batch while live mutations wait. */
  writerBackgroundBatchBytes: 256 * 1024,
  /** A change of a copy in the background is not done later than this: whoever wanted it looks again. */
  backgroundSwapMs: 10_000,
  /** Expired values are swept so often, and all of the index is walked so often; work is followed by so many times its length of rest. */
  sweepEveryMs: 1_000,
  sweepAgainMs: 60_000,
  sweepAfterFailureMs: 60_000,
  /** It takes larger steps when what it finds has been due for so long. */
  sweepBehindMs: 15 * 60_000,
  sweepRestsPerWork: 3,
  /** The same of values that expired: millions may be due in one second, and nobody waits for their space. Half as much rest is seen in the p99 of others. */
  expiredRestsPerWork: 12,
  sweepBytesPerSecond: 16 * 1024 * 1024,
  /** How often is looked for records of namespaces that were dropped. */
  droppedEveryMs: 15_000,
  /** Records of ranges of other nodes are looked for so long after the owners have changed, so often anyway, and again after a failure. */
  leftoverAfterMs: 10_000,
  leftoverEveryMs: 3_600_000,
  leftoverAgainMs: 60_000,
  /** All records are read once in this time, so that rot is found; the first walk waits, the store has other things to do after a start. */
  scrubCycleMs: 7 * 24 * 3_600_000,
  scrubFirstMs: 10 * 60_000,
  /** Work is followed by at least so many times its length of rest; so many bytes at once, and per second. */
  scrubRestsPerWork: 9,
  scrubPageBytes: 256 * 1024,
  scrubBytesPerSecond: 8 * 1024 * 1024,
  /**
   * All tables are checked so often while a node runs, with so many times as much rest as work, and at most so many bytes per second: a store that is too
   * large for that is checked less often. The first check waits like the first scrub.
   */
  tableCheckEveryMs: 3_600_000,
  tableCheckRestsPerWork: 9,
  tableCheckBytesPerSecond: 16 * 1024 * 1024,
  /** Time limit of the table check at a start: about 5 GB of index. */
  tableCheckAtStartMs: 10_000,
  /** Rotten copies that are not healed yet: how many are remembered, and how often they are looked at again. */
  scrubOwed: 1_024,
  scrubAgainMs: 60_000,
  /** Copies that did not match their checksum: how many are remembered, and for how long they are told. */
  corruptRemembered: 4_096,
  corruptReportMs: 24 * 3_600_000,
  /** The place of the walk is written so often, and after a failure it goes on after so long. */
  scrubNoteMs: 5 * 60_000,
  /** Bytes of tables that one compaction of an operator takes at once, and its rest in times of its length. */
  compactPartBytes: 64 * 1024 * 1024,
  compactRestsPerWork: 1,
  /** A verification ends when nobody has asked for so long how it is. */
  verifyLeaseMs: 30_000,
  /** Tombstones are counted for so long; after that there are at least so many. */
  tombstoneCountMs: 1_500,
  /** A purge waits for so long when the store has no room for its changes. */
  purgeAgainMs: 1_000,
  /** Pages of the hash grid in memory, of all namespaces; what one batch changes may exceed it, until the next batches have written it. */
  treeCacheBytes: 32 * 1024 * 1024,
  /** Pages of the grid are written so that they are one byte for so many of records, at most so many with one batch. */
  treeRecordBytesPerPageByte: 64,
  treePagesPerBatch: 16,
  /** The same when the cache is over its bound. */
  treePagesPerFullBatch: 256,
  /** Batches, and bytes, whose changes of the grid are not in its pages yet, before pages are written faster: a start replays them. */
  treeDeltas: 16_384,
  treeDeltaBytes: 16 * 1024 * 1024,
  /** A part of the grid that could not be computed from its records is tried again after so long. */
  treeAgainMs: 5_000,
  /**
   * Free bytes of the disk below which nothing more is written, and how often it is looked. The reserve holds what LevelDB needs to go on:
   * a compaction of a level writes a table and those it overlaps anew before the old ones go (some 13 of 4 MiB), one of level 0 up to five buffers
   * (320 MiB) where it falls behind, two write buffers wait in memory and lie in logs (128 MiB), and what comes between two looks is some 50 MiB.
   */
  diskReserveBytes: 512 * 1024 * 1024,
  diskLookMs: 2_000,
  /** Reads gathered into one `getMany`. */
  readBatchKeys: 512,
  /** Reads waiting for the store before `overloaded`. */
  readQueueKeys: 65_536,
  /** `getMany` calls of readers under way at once; each takes a thread of the pool (4 by default, one stays for writes). */
  readBatches: 3,
} as const;
