/**
 * The facts that an endpoint publishes about itself. Unknown facts from newer releases are relayed
 * unchanged.
 */
export const FACT = {
  /** The latest metadata epoch that the node has applied. */
  epoch: 'epoch',
  /** The store's durable sequence, updated periodically. */
  sequence: 'sequence',
  /** `NodeAddresses` as JSON. */
  address: 'address',
  /** The version of kv that the node runs. */
  release: 'release',
  /** `running`, or `stopping` once shutdown starts. */
  status: 'status',
  /**
   * `failed` while the node cannot write to disk, and `ok` after a stall has ended; absent before.
   */
  disk: 'disk',
  /**
   * `failed` while the node cannot write its metadata log or apply epochs, and `ok` after a stall
   * has ended. Absent before.
   */
  log: 'log',
  /** `full` while the node rejects writes for lack of disk space, then `free`; absent until then. */
  space: 'space',
  /**
   * `abstains` after a rollback or a copy, `counted` once the node votes again; absent otherwise.
   */
  votes: 'votes',
  /** `DC NAMESPACE HOST:PORT` while the node's Redis listener takes clients, or else empty or absent. */
  redis: 'redis',
  /** `used` once the node knows that some Redis client is in cluster mode; absent until then. */
  redisCluster: 'redis-cluster',
  /** The last share of a restore by node that the node has done; absent otherwise. */
  restored: 'restored',
  /** In a tombstone: wall time of the removal in ms. */
  departed: 'departed',
} as const;

/** The status that takes a node out of service until it restarts or publishes another status. */
export const STOPPING = 'stopping';

/**
 * The value of the `disk` or `log` fact during a disk stall, or from a failure until the next boot.
 * The node stays up but is excluded from work that must write there.
 */
export const FAILED = 'failed';

/** The value of the `votes` fact while the node may have forgotten metadata votes. */
export const ABSTAINS = 'abstains';

/** The value of the `space` fact while the node rejects writes. */
export const FULL = 'full';

/**
 * Whether a fact changes constantly and is not urgent. Such facts have the same priority as
 * heartbeats.
 */
export function isVolatileFact(name: string): boolean {
  return name === FACT.sequence;
}
