import { formatDuration } from '../../stdx/duration.js';

/** The speed of version time while it leads the wall clocks. */
export const LEAD_RATE = 0.5;

/**
 * The time that versions, ballots and purge watermarks follow. It equals the wall time, but never
 * goes back: after the clocks are set back, it runs at half speed until they catch up. It must keep
 * running, because tombstones and receipts are removed by their age.
 */
export class VersionTime {
  #fromMs = -Infinity;
  #fromMonoMs = 0;

  /**
   * Returns the time below which version time cannot be when the monotonic clock reads `monoMs`.
   */
  at(monoMs: number): number {
    return Math.floor(this.#fromMs + (monoMs - this.#fromMonoMs) * LEAD_RATE);
  }

  /** Moves forward to `ms` if that is later, and returns the version time. */
  advance(ms: number, monoMs: number): number {
    const reachedMs = this.at(monoMs);
    if (ms <= reachedMs) return reachedMs;
    this.#fromMs = ms;
    this.#fromMonoMs = monoMs;
    return ms;
  }
}

export function leadText(leadMs: number): string {
  return `clocks were set back: versions are ${formatDuration(leadMs)} ahead, which ends in ${formatDuration(leadMs / (1 - LEAD_RATE))}`;
}
