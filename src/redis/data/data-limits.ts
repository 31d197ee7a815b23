const MIB = 1024 * 1024;

/** Limits of the commands on keys. Sizes are in bytes, times in milliseconds. */
export const DATA_LIMITS = {
  /** What one transaction of the engine can hold, even before an upgrade is finished. */
  keys: 128,
  transactionBytes: 4 * MIB,
  hashBytes: MIB,
  /** The commands queued after MULTI. Each argument counts with the size of its object. */
  queuedBytes: 32 * MIB,
  argumentBytes: 64,
  /** The reply of one command on several keys, or of one EXEC. */
  replyBytes: 64 * MIB,
  replyItemBytes: 32,
  /** The keys of split commands that one connection has in flight. */
  splitKeys: 1_024,
  /** A command with more arguments, or a transaction with more commands, is processed in turns. */
  atOnce: 1_024,
  batchJobs: 1_024,
  /** A batch takes no further job after this much work or time. */
  batchWorkBytes: 32 * MIB,
  batchMs: 50,
  /** The time after which a transaction lets other connections run. */
  turnMs: 10,
  /** The longest wait between two batches of a contended partition. */
  backoffMs: 200,
  /** The longest that a busy queue waits for more commands. */
  gatherMs: 2,
} as const;
