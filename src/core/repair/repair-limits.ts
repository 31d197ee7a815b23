/** Limits for repair and tombstone purging. Sizes are in bytes, durations in milliseconds. */
export const REPAIR_LIMITS = {
  /** Slots per piece in each round of hash comparison. */
  pieceSlots: [1024, 32, 1],
  /** Per-request limits: hashes compared, records listed, records fetched, and bytes fetched. */
  hashes: 1024,
  listKeys: 2048,
  fetchKeys: 256,
  batchBytes: 1024 * 1024,
  /** Spans per reply, and records per page of a bulk copy. */
  spans: 2048,
  scanKeys: 1024,
  /**
   * How many `spans` replies may be empty because the replica is still dividing the slot. Each
   * takes about 8 s.
   */
  spanWaits: 75,
  /** How often a page is listed again because one of its values turned out to be corrupt. */
  relistings: 8,
  /**
   * Concurrency limits: slots being repaired, and fetches in flight or waiting for the rate limit.
   */
  slots: 16,
  fetches: 4,
  /**
   * Limits per `sums` request: slots, records and time.
   */
  sumSlots: 64,
  sumKeys: 16_384,
  sumMs: 4_000,
  /** Delay before comparing differing slots again, long enough for writes in flight to finish. */
  settleMs: 2_500,
  /**
   * Repair waits for hints until none has arrived for `hintQuietMs`, and no longer than
   * `hintWaitMs`.
   */
  hintQuietMs: 5_000,
  hintWaitMs: 10 * 60_000,
  /** Interval and number of checks while waiting for unreadable records to be healed. */
  healMs: 1_000,
  healAttempts: 3,
  /** Each range is repaired once per cycle. */
  cycleMs: 24 * 3_600_000,
  /** Interval between checks for ranges that need repair, for example after an owner returns. */
  pollMs: 3_000,
  /**
   * The check interval while a node catches up. Waiting 3 s after each range would take longer than
   * the copying.
   */
  catchUpPollMs: 100,
  /** Delay before retrying a failed repair. */
  againMs: 15_000,
  /** Pages that a source reads at once. */
  sourcePages: { permits: 4, maxWaiting: 64 },
  /** When a source reads its log in order, and how much of it at once. See `OrderedReadLimits`. */
  logOrder: { logBytesPerRecord: 8 * 1024, windowBytes: 64 * 1024 ** 3 },
  /**
   * A source reads its log for `passes` nodes at once. A node copies from `sources` logs at once, with
   * some pages of each in flight. Its groups wait for `attempts` that get no further.
   */
  logCopy: { passes: 8, sources: 16, nearPages: 4, farPages: 16, attempts: 3 },
  /**
   * The records in flight over one link are what it delivers in `queueMs` and `roundTrips`, or at
   * most in `spanMaxMs`. A burst can hide a link's rate, so they grow by at most `growth` at a time.
   * Within a data centre they are at most `nearBytes`: pages that wait in memory outlive two
   * scavenges, and every 64 MiB of them then cause a full garbage collection.
   */
  window: {
    nearBytes: 2 * 1024 * 1024,
    firstBytes: 256 * 1024,
    queueMs: 300,
    roundTrips: 3,
    spanMaxMs: 2_500,
    growth: 8,
    requestMaxMs: 30_000,
    maxWaiting: 4_096,
  },
  /** Initial and maximum exponential backoff for a request rejected as overloaded. */
  refusedMs: 500,
  refusedMaxMs: 4_000,
  /** The pause of an idle node between repairs that are requested or overdue. */
  pressedRestMs: 10,
  /** Interval between checks for dirty slots that can be repaired. */
  markCheckMs: 1_000,
  /** Interval for polling an owner about dirty slots. It doubles while none gets repaired. */
  markPollMs: { min: 50, max: 5_000 },
  /** The timeout before moving on to other dirty slots. */
  markWaitMs: 10 * 60_000,
  /** Repair jobs per node: running concurrently, and retained. */
  jobs: 4,
  jobsKept: 32,
  /** In a namespace of up to this size, jobs and plans repair the groups with the same owners as one. */
  smallNamespaceBytes: 16 * 1024 * 1024,
  /** A job of at least `from` namespaces repairs `atOnce` groups of the small ones at a time. */
  manyNamespaces: { from: 5, atOnce: 16 },
  /** Minimum interval between writes of a job's progress. */
  jobKeepMs: 3_000,
  /** How long a resumed job waits for peers, and how many restarts without progress it survives. */
  resumeWaitMs: 60_000,
  jobRestarts: 10,
  /** Minimum increase of a purge watermark. */
  watermarkStepMs: 60_000,
  /**
   * A record that a full owner misses holds back the cut-offs of this many slots. Smaller pieces would
   * enlarge the stored cut-offs, which each rise writes whole.
   */
  heldSlots: 256,
  /** Timeout of one repair request. A purge stops earlier and continues in the next request. */
  requestMs: 10_000,
  purgeMs: 4_000,
  /** Dirty slots per store write and per repair request. */
  marksAtOnce: 512,
} as const;
