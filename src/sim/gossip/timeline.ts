import { EventQueue } from '../event-queue.js';

/**
 * Virtual time for synchronous code. Events run one at a time, ordered by time and then sequence.
 */
export class Timeline {
  readonly #events = new EventQueue<() => void>();
  #nowMs: number;

  constructor(startMs: number) {
    this.#nowMs = startMs;
  }

  nowMs(): number {
    return this.#nowMs;
  }

  /** Schedules `run` once, `delayMs` from now. */
  after(delayMs: number, run: () => void): void {
    this.#events.add(this.#nowMs + delayMs, run);
  }

  /** Advances time by `durationMs`, running the events that fall due. */
  advance(durationMs: number): void {
    const endMs = this.#nowMs + durationMs;
    for (let atMs = this.#events.nextMs(); atMs !== undefined; atMs = this.#events.nextMs()) {
      if (atMs > endMs) break;
      this.#nowMs = atMs;
      this.#events.take()?.();
    }
    this.#nowMs = endMs;
  }
}
