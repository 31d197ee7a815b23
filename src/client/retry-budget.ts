import { LIMITS } from '../core/limits.js';

/**
 * A token bucket that limits the load from retries. Each retry costs a token. Tokens refill over
 * time, and by a fraction with each success.
 */
export class RetryBudget {
  static readonly #MAX = 1_000;
  static readonly #PER_SUCCESS = 0.1;
  #tokens = RetryBudget.#MAX;
  #nowMs = 0;

  /** Takes a token, or returns false if none is left. `nowMs` is monotonic. */
  take(nowMs: number): boolean {
    this.#add(((nowMs - this.#nowMs) / 1000) * LIMITS.retriesPerSecond);
    this.#nowMs = nowMs;
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }

  /** Credits a successful operation. */
  refill(): void {
    this.#add(RetryBudget.#PER_SUCCESS);
  }

  #add(tokens: number): void {
    this.#tokens = Math.min(RetryBudget.#MAX, this.#tokens + tokens);
  }
}
