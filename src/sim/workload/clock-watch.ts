/**
 * How far a hybrid clock can be ahead of every wall clock. A crashed node restarts above its
 * persisted ceiling, and a burst of timestamps carries over into the milliseconds.
 */
const HYBRID_AHEAD_MS = 15_000;

/**
 * No node follows a clock that is further than this ahead of the median. This is twice the
 * cluster's skew bound.
 */
const FOLLOWED_MS = 20_000;

/**
 * Allowance for a node's estimate of a peer's clock, which is as old as the message that carried
 * it.
 */
const ESTIMATE_MS = 2_000;

/** Sources of wall clock readings. */
export interface WatchedClocks {
  /** All node machines, including those that are down. */
  readonly nodes: () => readonly number[];
  /** All machines, including clients. */
  readonly all: () => readonly number[];
  /**
   * Nodes that have not compared clocks with a peer, and so rely on the local clock for requests
   * that they serve alone.
   */
  readonly lonely: () => readonly number[];
}

/** Tracks the range of clock readings, which bounds when the checkers allow a value to expire. */
export class ClockWatch {
  readonly #clocks: WatchedClocks;
  #highestMs = 0;

  constructor(clocks: WatchedClocks) {
    this.#clocks = clocks;
  }

  /** Samples all clocks. Call this before stepping one back. */
  look(): void {
    const clocks = Float64Array.from(this.#clocks.all()).sort();
    const middleMs = clocks[clocks.length >> 1] ?? 0;
    const followedMs = clocks.findLast((wallMs) => wallMs - middleMs <= FOLLOWED_MS) ?? 0;
    this.#highestMs = Math.max(this.#highestMs, followedMs, ...this.#clocks.lonely());
  }

  /**
   * A lower bound on the time that nodes use for expiry from now on, unless a clock is stepped
   * back.
   */
  lowestMs(): number {
    return this.#clocks
      .nodes()
      .reduce((lowest, wallMs) => Math.min(lowest, wallMs), Number.MAX_SAFE_INTEGER);
  }

  /**
   * Upper bounds on the times that any node has used so far. `expiryMs` covers expiry checks, and
   * `wallMs` covers local and peer wall clock readings.
   */
  highest(): { readonly expiryMs: number; readonly wallMs: number } {
    this.look();
    return {
      expiryMs: this.#highestMs + HYBRID_AHEAD_MS,
      wallMs: this.#highestMs + ESTIMATE_MS,
    };
  }
}
