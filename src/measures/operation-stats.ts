import type { OperationView } from '../core/views/node-views.js';
import type { Clock } from '../env/clock.js';
import { Histogram } from '../stdx/histogram.js';

const WINDOW_MS = 5_000;
const SLOTS = 10;
const SLOT_MS = WINDOW_MS / SLOTS;
/**
 * Minimum span for a rate, so that one operation just after startup is not reported as dozens per
 * second.
 */
const MIN_SPAN_MS = 1_000;

/** Rate and latency of one kind of operation over the last 5 seconds, in fixed memory. */
export class OperationStats {
  readonly #clock: Clock;
  readonly #startMs: number;
  readonly #histograms: readonly Histogram[];
  #slot: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startMs = clock.monotonicMs();
    this.#histograms = Array.from({ length: SLOTS }, () => new Histogram());
    this.#slot = Math.floor(this.#startMs / SLOT_MS);
  }

  /** Records an operation that finished at `nowMs` and took `tookMs`. */
  record(nowMs: number, tookMs: number): void {
    this.#advance(nowMs);
    this.#histograms[this.#slot % SLOTS]!.record(tookMs);
  }

  /** Summarises the last 5 seconds, or the time since startup if that is shorter. */
  view(): OperationView {
    const nowMs = this.#clock.monotonicMs();
    this.#advance(nowMs);
    const all = new Histogram();
    for (const histogram of this.#histograms) all.merge(histogram);
    // Only the elapsed part of the current slot counts towards the window.
    const windowStartMs = (this.#slot - SLOTS + 1) * SLOT_MS;
    const spanMs = Math.max(MIN_SPAN_MS, nowMs - Math.max(windowStartMs, this.#startMs));
    const isIdle = all.count === 0;
    return {
      perSecond: (all.count * 1000) / spanMs,
      p50Ms: isIdle ? undefined : all.percentile(50),
      p99Ms: isIdle ? undefined : all.percentile(99),
    };
  }

  #advance(nowMs: number): void {
    const slot = Math.floor(nowMs / SLOT_MS);
    const steps = Math.min(slot - this.#slot, SLOTS);
    for (let i = 0; i < steps; i++) this.#histograms[(slot - i) % SLOTS]!.reset();
    this.#slot = Math.max(this.#slot, slot);
  }
}
