import type { Clock, Timer } from '../../../env/clock.js';
import { ByteBudget } from '../../admission/byte-budget.js';
import { SERIAL_LIMITS } from '../serial-limits.js';

/** Holds commits until the next vote in any partition, so that they share its frame or its sync. */
export class CommitQueue {
  /** Bounds the decisions whose commits are queued or unconfirmed. */
  readonly budget = new ByteBudget(SERIAL_LIMITS.commitBytes);
  readonly #clock: Clock;
  readonly #sends: (() => void)[] = [];
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(send: () => void): void {
    this.#sends.push(send);
    this.#timer ??= this.#clock.after(SERIAL_LIMITS.commitDelayMs, () => {
      this.flush();
    });
  }

  flush(): void {
    if (this.#timer === undefined) return;
    this.#timer.cancel();
    this.#timer = undefined;
    for (const send of this.#sends.splice(0)) send();
  }
}
