import { Histogram } from '../../src/stdx/histogram.js';

/** A stall is a gap longer than this between acknowledgements while operations are outstanding. */
const STALL_MS = 100;

/** Latencies and stalls for one interval. */
export class Figures {
  readonly latencies = new Histogram();
  stalls = 0;
  longestStallMs = 0;

  stalled(ms: number): void {
    this.stalls += 1;
    this.longestStallMs = Math.max(this.longestStallMs, ms);
  }

  merge(other: Figures): void {
    this.latencies.merge(other.latencies);
    this.stalls += other.stalls;
    this.longestStallMs = Math.max(this.longestStallMs, other.longestStallMs);
  }
}

/** Reports periods with outstanding operations and no acknowledgements. */
export class StallMeter {
  readonly #onStall: (ms: number) => void;
  #outstanding = 0;
  #waitingSinceMs = 0;
  #lastMs = -Infinity;

  constructor(onStall: (ms: number) => void) {
    this.#onStall = onStall;
  }

  /** Records an operation scheduled for `atMs`, which may be in the past. */
  due(atMs: number): void {
    if (this.#outstanding === 0) this.#waitingSinceMs = Math.max(atMs, this.#lastMs);
    this.#outstanding += 1;
  }

  acknowledged(atMs: number): void {
    const waitedMs = atMs - this.#waitingSinceMs;
    this.#outstanding -= 1;
    this.#waitingSinceMs = atMs;
    this.#lastMs = atMs;
    if (waitedMs > STALL_MS) this.#onStall(waitedMs);
  }
}
