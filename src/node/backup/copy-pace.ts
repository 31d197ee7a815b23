import type { ClientLoad } from '../../core/repair/repair-messages.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import { slowdown } from '../admission/client-pressure.js';

/** On a node without clients, a copy makes up this much lost time, such as that of reading back. */
const CATCH_UP_MS = 2000;
const LATE_TIMES = 8;

interface CopyBounds {
  readonly clock: Clock;
  readonly bytesPerSecond: number;
  readonly clients: () => ClientLoad;
  readonly signal: AbortSignal;
}

/** Holds concurrent copies to one rate. Below it, they rest only as far as clients need the node. */
export class CopyPace {
  readonly #bounds: CopyBounds;
  /** When the bytes so far are due at the rate. */
  #dueMs: number;

  constructor(bounds: CopyBounds) {
    this.#bounds = bounds;
    this.#dueMs = bounds.clock.monotonicMs();
  }

  /** Runs one read or write and then pauses. @throws the signal's reason */
  async run(sizeBytes: number, step: () => Promise<void>): Promise<void> {
    const { clock, bytesPerSecond, clients, signal } = this.#bounds;
    const startMs = clock.monotonicMs();
    await step();
    const nowMs = clock.monotonicMs();
    const { state, pressure } = clients();
    const times = state === 'late' ? slowdown(pressure, LATE_TIMES) : 1;
    const fromMs = Math.max(this.#dueMs, startMs - CATCH_UP_MS * (1 - pressure));
    this.#dueMs = fromMs + (sizeBytes / bytesPerSecond) * 1000 * times;
    const aheadMs = sizeBytes > 0 ? this.#dueMs - nowMs : 0;
    const restMs = Math.max(aheadMs, (nowMs - startMs) * pressure * times);
    if (restMs >= 1) await pause(clock, restMs, signal);
    signal.throwIfAborted();
  }
}
