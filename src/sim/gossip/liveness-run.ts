/**
 * Nodes that gossip and monitor each other in virtual time. No node fails, so every suspicion is
 * false.
 */
export interface LivenessRun {
  /** Advances virtual time. */
  advance(durationMs: number): Promise<void>;
  /** Totals since the start. */
  figures(): LivenessFigures;
}

export interface LivenessFigures {
  /** How often one node suspected another, or declared it down. */
  readonly suspicions: number;
  readonly deaths: number;
  /** Digest and delta bytes from all nodes, as an upper bound on the wire size. */
  readonly sentBytes: number;
  /** Covers the whole run, even in the result of `figuresBetween`. */
  readonly largestMessageBytes: number;
}

export interface LivenessScenario {
  readonly nodes: number;
  /** Probability of losing a message, in [0, 1). */
  readonly loss: number;
  readonly seed: number;
}

/** The difference between two snapshots. */
export function figuresBetween(before: LivenessFigures, after: LivenessFigures): LivenessFigures {
  return {
    suspicions: after.suspicions - before.suspicions,
    deaths: after.deaths - before.deaths,
    sentBytes: after.sentBytes - before.sentBytes,
    largestMessageBytes: after.largestMessageBytes,
  };
}
