/** The sizes and thresholds of hot-key detection. Rates count load: see `bytesPerCount`. */
export const HOT_LIMITS = {
  /** The counters of a sketch, for keys and again for hash tags. */
  counters: 256,
  windowMs: 1000,
  /** An operation adds 1 to the load, and 1 more for each `bytesPerCount` bytes that it carries. */
  bytesPerCount: 16 * 1024,
  /** A key whose counter reaches this is copied, and counted exactly from then on. */
  trackedCount: 8,
  /** From this rate on one coordinator, a key is hot. */
  hotPerSecond: 200,
  /** The rates of `kv hot` and of the alert are averages over this time. */
  periodMs: 10_000,
  /** `kv hot` lists keys from this rate, which a key reaches by being hot for one second. */
  listedPerSecond: 20,
  /** From this rate over all nodes, a key raises `KV_HOT_KEY`. */
  alertPerSecond: 2_000,
  /** A key is contended, and listed, from this average number of waiters. */
  contendedWaiters: 0.1,
  /** How often a node counts its waiters while it has locks. */
  sampleMs: 100,
  /** How far back a node remembers its busiest keys, and how many for each period. */
  historyMs: 3_600_000,
  historyKeys: 32,
  /** The rows of `kv hot`. */
  defaultRows: 20,
  maxRows: 100,
} as const;
