import type { ClientLoad } from '../../core/repair/repair-messages.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';

/** How much of a store background work may take. */
export interface PaceBounds {
  /** Work is followed by at least so many times its length of rest. */
  readonly restsPerWork: number;
  readonly bytesPerSecond: number;
  /** Whether clients are served here, and wait: the work rests several times as long then. */
  readonly clients?: (() => ClientLoad) | undefined;
}

/** Sees to it that background work leaves the most of the time, and of the bytes per second, to others. */
export class Pace {
  readonly #clock: Clock;
  readonly #bounds: PaceBounds;

  constructor(clock: Clock, bounds: PaceBounds) {
    this.#clock = clock;
    this.#bounds = bounds;
  }

  /** Does a piece of work that says how many bytes it moved, and rests accordingly; a disk that is busy makes it rest longer. */
  async work<T extends { readonly sizeBytes: number }>(
    signal: AbortSignal,
    piece: () => Promise<T>,
  ): Promise<T> {
    const startMs = this.#clock.monotonicMs();
    const result = await piece();
    const workMs = this.#clock.monotonicMs() - startMs;
    const { restsPerWork, bytesPerSecond, clients } = this.#bounds;
    const shareMs = (result.sizeBytes / bytesPerSecond) * 1000 - workMs;
    const restMs = Math.max(workMs * restsPerWork, shareMs, LEAST_MS);
    const isInTheWay = result.sizeBytes > 0 && clients?.() === 'late';
    await pause(this.#clock, isInTheWay ? restMs * LATE_TIMES : restMs, signal);
    return result;
  }
}

/** So that work that costs nothing does not keep everybody else from the event loop. */
const LEAST_MS = 1;
/** The rest is so many times as long while clients wait. It ends all the same: what is never removed fills the disk. */
const LATE_TIMES = 8;
