import { LIMITS } from '../core/limits.js';

/** Bounds how much retries may add to the load: each costs a token, each success gives back a part of one, and so does time. */
export class RetryBudget {
  static readonly #MAX = 1_000;
  static readonly #PER_SUCCESS = 0.1;
  #tokens = RetryBudget.#MAX;
  #nowMs = 0;

  /** Takes a token, or says that none is left; the time is monotonic. */
  take(nowMs: number): boolean {
    this.#add(((nowMs - this.#nowMs) / 1000) * LIMITS.retriesPerSecond);
    this.#nowMs = nowMs;
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }

  /** An operation succeeded. */
  refill(): void {
    this.#add(RetryBudget.#PER_SUCCESS);
  }

  #add(tokens: number): void {
    this.#tokens = Math.min(RetryBudget.#MAX, this.#tokens + tokens);
  }
}
