/** The sizes and thresholds of hot-key detection. Rates count load: see `bytesPerCount`. */
export const HOT_LIMITS = {
  /** The counters of a sketch, for keys and again for hash tags. */
  counters: 256,
  windowMs: 1000,
  /** An operation counts once, and once more for each of these. */
  bytesPerCount: 16 * 1024,
  /** A key whose counter reaches this is copied, and counted exactly from then on. */
  trackedCount: 8,
  /** From this rate on one coordinator, a key is hot. */
  hotPerSecond: 200,
} as const;
