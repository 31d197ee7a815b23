import { TRANSACTION_KEYS_MAX } from '../../core/transaction.js';

const MIB = 1024 * 1024;

/** Limits of the commands on keys. Sizes are in bytes, times in milliseconds. */
export const DATA_LIMITS = {
  /** What one transaction of the engine can hold. */
  keys: TRANSACTION_KEYS_MAX,
  transactionBytes: 4 * MIB,
  hashBytes: MIB,
  /** The commands queued after MULTI. Each argument counts with the size of its object. */
  queuedBytes: 32 * MIB,
  argumentBytes: 64,
  /** The reply of one command on several keys, or of one EXEC. */
  replyBytes: 64 * MIB,
  replyItemBytes: 32,
  /** The jobs of one connection, above which its next command waits for them all. */
  connectionJobs: 1_024,
  /** A command with more arguments, or a transaction with more commands, is processed in time slices. */
  atOnce: 1_024,
  batchJobs: 1_024,
  /** The keys of a batch of several jobs. */
  batchKeys: 128,
  /** A batch across partitions with more keys waits for the window. */
  fewKeys: 16,
  /** The pipeline queues that write, in one listener. */
  pipelineQueues: 4,
  /** What the timeout grows by for each key of a larger job across partitions. */
  keyMs: 4,
  /** The share of the listener's timeout for which a command of any size waits for missing replicas. */
  replicaWaitShare: 0.9,
  /** A batch takes no further job after this much work or time. */
  batchWorkBytes: 32 * MIB,
  batchMs: 50,
  /** The time after which a transaction lets other connections run. */
  sliceMs: 10,
  /** The wait before a batch runs again whose namespace was dropped. */
  backoffMs: 200,
  /** The longest that a busy queue waits for more commands. */
  gatherMs: 2,
} as const;

/** What the largest job has on top of the listener's timeout. */
export const LARGEST_JOB_MS = DATA_LIMITS.keyMs * DATA_LIMITS.keys;
