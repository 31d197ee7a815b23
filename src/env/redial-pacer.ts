import { LIMITS } from '../core/limits.js';
import type { Clock, Timer } from './clock.js';

/**
 * Bounds how often all broken links of a process are dialled again. A dial costs milliseconds, so
 * the links to a dead rack would otherwise take the whole event loop.
 */
export class RedialPacer {
  readonly #clock: Clock;
  /** Dials that are due, oldest first. Each link has at most one. */
  readonly #due = new Set<{ readonly dial: () => void }>();
  #allowance: number = LIMITS.redialBurst;
  #countedMs: number;
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#countedMs = clock.monotonicMs();
  }

  /** Calls `dial` after the delay, or later if many other dials are due. */
  after(delayMs: number, dial: () => void): Timer {
    const entry = { dial };
    const timer = this.#clock.after(delayMs, () => {
      this.#due.add(entry);
      if (this.#timer === undefined) this.#run();
    });
    return {
      cancel: () => {
        timer.cancel();
        this.#due.delete(entry);
        if (this.#due.size > 0) return;
        this.#timer?.cancel();
        this.#timer = undefined;
      },
    };
  }

  #run(): void {
    const nowMs = this.#clock.monotonicMs();
    const earned = ((nowMs - this.#countedMs) * LIMITS.redialsPerSecond) / 1000;
    this.#allowance = Math.min(LIMITS.redialBurst, this.#allowance + earned);
    this.#countedMs = nowMs;
    this.#timer = undefined;
    for (const entry of this.#due) {
      if (this.#allowance <= 0) break;
      this.#allowance -= 1;
      this.#due.delete(entry);
      entry.dial();
    }
    if (this.#due.size === 0) return;
    this.#timer = this.#clock.after(1000 / LIMITS.redialsPerSecond, () => {
      this.#run();
    });
  }
}
