import { assert } from './assert.js';

/** The first and the longest delay. */
export interface BackoffLimits {
  readonly baseMs: number;
  readonly maxMs: number;
}

const DEFAULT_LIMITS: BackoffLimits = { baseMs: 50, maxMs: 1_000 };

/** The delay after `earlier` others, without jitter: it doubles from `baseMs` to `maxMs`. */
export function backoffMs({ baseMs, maxMs }: BackoffLimits, earlier: number): number {
  return Math.min(maxMs, baseMs * 2 ** earlier);
}

/**
 * Exponential backoff with jitter. Each delay lies in the upper half of `backoffMs`. The random half
 * spreads out clients' retries; the fixed half guarantees a minimum wait.
 */
export class Backoff {
  readonly #random: { nextFloat(): number };
  readonly #limits: BackoffLimits;
  #delays = 0;

  constructor(random: { nextFloat(): number }, limits = DEFAULT_LIMITS) {
    assert(
      limits.baseMs > 0 && limits.maxMs >= limits.baseMs,
      'a backoff needs 0 < baseMs <= maxMs',
    );
    this.#random = random;
    this.#limits = limits;
  }

  /** The delay before the next attempt, in ms. */
  nextMs(): number {
    const halfMs = backoffMs(this.#limits, this.#delays++) / 2;
    return halfMs + halfMs * this.#random.nextFloat();
  }

  /** Restarts at `baseMs`. Call it after a success. */
  reset(): void {
    this.#delays = 0;
  }
}
