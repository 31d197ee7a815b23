import type { ClientLoad } from '../../core/repair/repair-messages.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import { slowdown } from '../admission/client-pressure.js';

/** Rate limits for background work. */
export interface PaceBounds {
  /** The minimum pause after each step, as a multiple of the step's duration. */
  readonly idleRatio: number;
  readonly bytesPerSecond: number;
  /** Client load on this node. Pauses are longer while the clients of a busy node are waiting. */
  readonly clients?: (() => ClientLoad) | undefined;
}

/** Throttles background work by duty cycle and by bytes per second. */
export class Pace {
  readonly #clock: Clock;
  readonly #bounds: () => PaceBounds;

  /** Bounds that are given as a function are read again after each step. */
  constructor(clock: Clock, bounds: PaceBounds | (() => PaceBounds)) {
    this.#clock = clock;
    this.#bounds = typeof bounds === 'function' ? bounds : (): PaceBounds => bounds;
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
    const { idleRatio, bytesPerSecond, clients } = this.#bounds();
    const shareMs = (result.sizeBytes / bytesPerSecond) * 1000 - workMs;
    const restMs = Math.max(workMs * idleRatio, shareMs, MIN_MS);
    const load = result.sizeBytes > 0 ? clients?.() : undefined;
    const times = load?.state === 'late' ? slowdown(load.pressure, LATE_TIMES) : 1;
    await pause(this.#clock, restMs * times, signal);
    return result;
  }
}

/** Returns an idle ratio that falls from `max` to `min` as `lateness` grows from 0 to 1. */
export function idleRatioWhenLate(
  { max, min }: { readonly max: number; readonly min: number },
  lateness: number,
): number {
  const slack = 1 - Math.max(0, Math.min(1, lateness));
  return min + (max - min) * slack * slack * slack;
}

/** The minimum pause, so that cheap work cannot starve the event loop. */
const MIN_MS = 1;
/**
 * The largest pause multiplier. Work never stops entirely, because unremoved data
 * would fill the disk.
 */
const LATE_TIMES = 8;
