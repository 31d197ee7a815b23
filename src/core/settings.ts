/**
 * Settings that all nodes must agree on. They are stored in the metadata log, so a change takes a
 * new epoch.
 */
export interface ClusterSettings {
  readonly valueBytesMax: number;
  /** Replicas per data centre for a namespace that specifies none. */
  readonly defaultReplicationFactor: number;
  /** How far a new timestamp may be ahead of the coordinator's clock. */
  readonly clockSkewMaxMs: number;
  readonly clockSkewWarnMs: number;
  /** How long a hint is stored for a replica that is down. */
  readonly hintWindowMs: number;
  /**
   * Bytes of hints that a node stores per target, and in total. Above these, slots are marked dirty
   * for repair.
   */
  readonly hintTargetBytes: number;
  readonly hintTotalBytes: number;
  /** Minimum age of a tombstone before it may be purged. */
  readonly graceMs: number;
}

export const DEFAULT_SETTINGS: ClusterSettings = {
  valueBytesMax: 1024 * 1024,
  defaultReplicationFactor: 3,
  clockSkewMaxMs: 10_000,
  clockSkewWarnMs: 500,
  hintWindowMs: 3 * 3_600_000,
  hintTargetBytes: 1024 * 1024 * 1024,
  hintTotalBytes: 4 * 1024 * 1024 * 1024,
  graceMs: 10 * 24 * 3_600_000,
};
