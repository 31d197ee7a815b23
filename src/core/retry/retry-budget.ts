import { LIMITS } from '../limits.js';

const TOKENS_PER_SUCCESS = 0.1;

/**
 * A token bucket that limits the load from retries or hedges. Each costs a token. The bucket starts
 * full. Tokens refill over time, and by a fraction with each success.
 */
export class RetryBudget {
  readonly #maxTokens: number;
  #tokens: number;
  #nowMs = 0;

  constructor(maxTokens = 1_000) {
    this.#maxTokens = maxTokens;
    this.#tokens = maxTokens;
  }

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
    this.#add(TOKENS_PER_SUCCESS);
  }

  #add(tokens: number): void {
    this.#tokens = Math.min(this.#maxTokens, this.#tokens + tokens);
  }
}
