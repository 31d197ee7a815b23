/** Virtual time zero as wall time: 2026-01-01T00:00:00Z. */
const WALL_START_MS = 1_767_225_600_000;

/**
 * A machine's clocks, which outlive its processes. Both can drift, and the wall clock can be
 * stepped.
 */
export class MachineClock {
  readonly #nowMs: () => number;
  #offsetMs = 0;
  #rate = 1;
  /** The monotonic reading at `sinceMs`, when the rate last changed. */
  #shownMs = 0;
  #sinceMs = 0;

  /** `nowMs` is true time. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  wallMs(): number {
    return Math.floor(WALL_START_MS + this.monotonicMs() + this.#offsetMs);
  }

  monotonicMs(): number {
    return this.#shownMs + (this.#nowMs() - this.#sinceMs) * this.#rate;
  }

  /** Converts a duration on this clock to true time. */
  trueDurationMs(durationMs: number): number {
    return durationMs / this.#rate;
  }

  /** Steps the wall clock without affecting the monotonic clock. */
  jump(byMs: number): void {
    this.#offsetMs += byMs;
  }

  /** Resets the wall clock to true time and ends any drift. */
  setRight(): void {
    this.drift(0);
    this.#offsetMs = this.#nowMs() - this.#shownMs;
  }

  /** Makes both clocks run fast from now on, or slow if the argument is negative. */
  drift(partsPerMillion: number): void {
    this.#shownMs = this.monotonicMs();
    this.#sinceMs = this.#nowMs();
    this.#rate = 1 + partsPerMillion / 1_000_000;
  }
}
