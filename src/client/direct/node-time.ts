/** A node's clock is assumed to gain less than this on the client's. */
const DRIFT = 0.001;

/**
 * Estimates the nodes' time from their replies, so that a TTL does not follow the client's clock.
 *
 * A node reads its clock after the request has left. Each reply therefore gives an upper bound, and
 * the estimate is the lowest of them: a value lives a little longer, and never shorter.
 */
export class NodeTime {
  /** The nodes' time, less the client's monotonic time with its drift. */
  #offsetMs = Infinity;

  record(nodeMs: number, sentMs: number): void {
    this.#offsetMs = Math.min(this.#offsetMs, nodeMs - (1 + DRIFT) * sentMs);
  }

  /** Forgets the earlier replies, because a clock may have jumped. */
  reset(): void {
    this.#offsetMs = Infinity;
  }

  /** Returns 0 until a node has replied. */
  at(monotonicMs: number): number {
    if (this.#offsetMs === Infinity) return 0;
    return Math.ceil(this.#offsetMs + (1 + DRIFT) * monotonicMs);
  }
}
