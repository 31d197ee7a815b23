import type { ClientLoad } from '../../core/repair/repair-messages.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';

/** Rate limits for background work. */
export interface PaceBounds {
  /** The minimum pause after each step, as a multiple of the step's duration. */
  readonly restsPerWork: number;
  readonly bytesPerSecond: number;
  /** Client load on this node. Pauses are several times longer while clients are waiting. */
  readonly clients?: (() => ClientLoad) | undefined;
}

/** Throttles background work by duty cycle and by bytes per second. */
export class Pace {
  readonly #clock: Clock;
  readonly #bounds: PaceBounds;

  constructor(clock: Clock, bounds: PaceBounds) {
    this.#clock = clock;
    this.#bounds = bounds;
  }

  /**
   * Runs one step, then pauses according to its duration and the bytes it reports. A busy disk
   * therefore lengthens the pause.
   */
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

/** The minimum pause, so that cheap work cannot starve the event loop. */
const LEAST_MS = 1;
/**
 * The pause multiplier while clients are waiting. Work never stops entirely, because unremoved data
 * would fill the disk.
 */
const LATE_TIMES = 8;
