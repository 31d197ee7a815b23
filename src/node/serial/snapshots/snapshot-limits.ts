const MIB = 1024 * 1024;

/** Limits of snapshots. Sizes are in bytes, times in milliseconds. */
export const SNAPSHOT_LIMITS = {
  /** The snapshots that a node holds at once, for one namespace and in total. */
  open: 32,
  total: 256,
  /** The reads of given keys at a cut that a node serves at once. */
  reads: 1_024,
  /** One snapshot may use this share of a disk's free space at its opening, and at most `bytes`. */
  disk: { share: 1 / 4, bytes: 65_536 * MIB },
  /** What all reads of given keys may keep in a node's memory. */
  memoryBytes: 64 * MIB,
  /** Ended snapshots for which a node remembers why. */
  ended: 4_096,
  /** The share of a lease after which a read renews it. Replicas add it to the lease. */
  renewShare: 1 / 4,
  /**
   * The pause between the choice of a cut and its first use, which moves clocks to the next millisecond.
   * Without it, many snapshots would drive the hybrid clocks ahead of the wall clocks.
   */
  cutPauseMs: 2,
  /** The time that a busy replica leaves to the ballots in flight, before it rejects them. */
  drainMs: 20,
  /** How long a replica works on its barrier before it replies that it has not passed. */
  barrierReplyMs: 100,
  /** How long an opening waits for a replica that no quorum needs. */
  lateMs: 400,
  /** How long an opening or a read waits for a replica that a quorum needs. */
  silentMs: 1_500,
  /** A read of up to `keys` keys takes a cut only after `checks` passes were not clean. */
  quiet: { keys: 128, checks: 3 },
  /** The most keys and value bytes of one query. */
  query: { keys: 256, bytes: MIB },
  /** A key with an unfinished write is read again within `pauseMs`. After `finishMs`, the reader finishes the write. */
  pending: { pauseMs: 16, finishMs: 150 },
} as const;
