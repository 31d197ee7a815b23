import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import type { Steps } from '../../stdx/steps.js';
import { DATA_LIMITS } from './data-limits.js';

/** The time for which a long command or transaction may hold the event loop. */
export class TimeSlice {
  readonly #clock: Clock;
  #endMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#endMs = clock.monotonicMs() + DATA_LIMITS.sliceMs;
  }

  isOver(): boolean {
    return this.#clock.monotonicMs() >= this.#endMs;
  }

  /** Runs a long computation, in as many slices as it needs. */
  async run<T>(steps: Steps<T>): Promise<T> {
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value;
      if (this.isOver()) await this.next();
    }
  }

  /** Lets other connections run, and starts the next slice. */
  async next(): Promise<void> {
    await pause(this.#clock, 0);
    this.#endMs = this.#clock.monotonicMs() + DATA_LIMITS.sliceMs;
  }
}
