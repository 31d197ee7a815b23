const MIB = 1024 * 1024;

/** Limits of serial namespaces. Sizes are in bytes, times in milliseconds. */
export const SERIAL_LIMITS = {
  /** How long a retry is recognised by a generated id, and by a user's. */
  retryMs: 10 * 60_000,
  userIdMs: 24 * 3_600_000,
  /** A head keeps no receipt of an id that is further ahead of it. That bounds what a corrupt head loses. */
  keptLeadMs: 1_000,
  /** The largest value, and the most that one ballot reads. A reply with both fits one frame. */
  valueBytes: 4 * MIB,
  readBytes: 9 * MIB,
  /** Records that one request reads concurrently. */
  readKeys: 8,
  /** The keys that a ballot reads in a range, beyond those that its condition lists. */
  unlistedKeys: 1_024,
  /** A proposal takes no further requests once it has this many keys or bytes. */
  batchKeys: 256,
  batchBytes: 256 * 1024,
  /** The longest wait between two quick ballots, and the age of a request that halves its wait. */
  backoffMs: 200,
  seniorityMs: 100,
  /** How long a partition stays contended after a lost ballot or a lock, and how many a node remembers. */
  contendedMs: 2_000,
  contendedPartitions: 4_096,
  /** How long a node passes over an owner that has failed a forwarded operation, and how many. */
  failedOwnerMs: 2_000,
  failedOwners: 1_024,
  /** Ballots of one request that may fail for reasons other than contention, and the first wait. */
  failures: 6,
  failureWaitMs: 5,
  /** How long a commit waits to share the sync of an accept. */
  commitDelayMs: 10,
  /** How long a list of commits waits for the next offer to its replica, and its longest length. */
  commitListMs: 20,
  commitListLength: 1_024,
  /** How long the commit of a decision with a lock table waits. */
  lateCommitMs: 100,
  /** Bytes of decisions whose commits are unconfirmed. Above this, records become hints at once. */
  commitBytes: 32 * MIB,
  /** Partitions cached by a replica, and the requests that may wait for one of them. */
  registers: 65_536,
  registerWaiting: 1_024,
  /** Bytes of open proposals above which a replica accepts no new writes. */
  openBytes: 64 * MIB,
  /** Bytes of one lock table without its largest entry, and of all lock tables on a replica. */
  lockTableBytes: MIB,
  lockTablesBytes: 64 * MIB,
  /** The largest state that a replica sends. With a lock table, it may otherwise not fit a frame. */
  stateBytes: 15 * MIB,
  /** How long the first attempt of a transaction may keep others waiting. Each abort doubles it. */
  holdMs: 800,
  holdMsPerPartition: 2,
  /** The same if its coordinator has stopped answering. */
  silentHoldMs: 200,
  /** The longest that a reservation keeps others waiting. */
  turnMs: 1_000,
  /** How long after a failed transaction a node tests the quorum of every decider first. */
  doubtMs: 10_000,
  /** The time that a call keeps to report its failure, and that an attempt keeps for its abort too. */
  replyMs: 100,
  abortMs: 500,
  /** How often a call checks on a partition that it waits for, and the silence after which it gives up. */
  frozen: { pollMs: 250, silentMs: 1_500 },
  /** The same for a step that another node has forwarded, and can then run itself. */
  cutOff: { pollMs: 100, silentMs: 200 },
  /** The first and the longest pause between two questions about an intent. */
  askMs: { firstMs: 5, maxMs: 50 },
  /** Concurrent steps of one transaction. */
  stepsAtOnce: 256,
  /** Ended attempts whose intents a node resolves in the background at once. */
  releases: 4_096,
  /** Resolved attempts that a node remembers. */
  resolvedAttempts: 4_096,
  /** The period and the number of partitions whose uses are counted, the uses that make one busy, and the factor by which alike counts differ. */
  uses: { periodMs: 5_000, partitions: 4_096, busy: 5, alike: 1.5 },
  /** The number of waiting `forget` steps that get a ballot of their own. */
  waitingForgets: 8,
  /** The intents ahead in a line that make a partition busy. */
  busyDepth: 3,
  /** The most keys and bytes of the parts that one call borrows. */
  borrowed: { keys: 64, bytes: 64 * 1024 },
  /** The most busy partitions with which an optimistic commit still borrows. */
  optimisticBusy: 8,
  /** A loan waits for the other loans of its calls as long as it took itself, within these bounds. */
  loanWaitMs: { minMs: 20, maxMs: 100 },
  /** The grants from which a line knows how fast it moves. Fewer will do if they have taken long. */
  pace: { samples: 15, slow: { samples: 3, totalMs: 2_000 } },
  /** The age at which an owner finishes an open proposal, and the interval between checks. */
  openMs: 5_000,
  openPollMs: 1_000,
  /** Partitions that one background task settles concurrently. */
  settlesAtOnce: 32,
  /** The longest that a repair waits for the ballots of a lost disk to be in the past. */
  lostBallotsMs: 60_000,
  /** Size of a page of state that is listed or swept. */
  pageEntries: 512,
  pageBytes: 256 * 1024,
  /** The most pages that the receipt sweep handles at once. Their removals fit the background queue. */
  sweepPages: 16,
  /** The longest pause between sweeps of receipts. A shorter grace period caps it. */
  receiptSweepMs: 5 * 60_000,
  /** The longest time between sweeps of heads, and between checks whether one is due. */
  headSweepMs: 3 * 3_600_000,
  headPollMs: 20_000,
} as const;
