import { assert } from './assert.js';

/** The initial delay bound, the maximum delay, and a source of random numbers in [0, 1). */
export interface BackoffOptions {
  readonly baseMs: number;
  readonly maxMs: number;
  readonly random: () => number;
}

/**
 * Exponential backoff with jitter. Each delay lies in the upper half of a bound that doubles from
 * `baseMs` to `maxMs`. The random half spreads out clients' retries; the fixed half guarantees a
 * minimum wait.
 */
export class Backoff {
  readonly #options: BackoffOptions;
  #boundMs: number;

  constructor(options: BackoffOptions) {
    assert(
      options.baseMs > 0 && options.maxMs >= options.baseMs,
      'a backoff needs 0 < baseMs <= maxMs',
    );
    this.#options = options;
    this.#boundMs = options.baseMs;
  }

  /** The delay before the next attempt, in ms. */
  nextMs(): number {
    const bound = this.#boundMs;
    this.#boundMs = Math.min(bound * 2, this.#options.maxMs);
    return bound / 2 + (bound / 2) * this.#options.random();
  }

  /** Restarts at `baseMs`. Call it after a success. */
  reset(): void {
    this.#boundMs = this.#options.baseMs;
  }
}
