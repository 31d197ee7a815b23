import type { Clock } from '../env/clock.js';

/**
 * One run of a transaction's function. It records the first slip: a mistake of the program, by
 * which only a part of the function's work would apply, or a part would apply in every attempt.
 * A slip fails the transaction even if the program catches its error.
 */
export class BodyRun {
  #isOver = false;
  #openReads = 0;
  #slip: Error | undefined;

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Records a slip. @throws the error always, or a TypeError with the message */
  refuse(slip: string | Error): never {
    const error = typeof slip === 'string' ? new TypeError(slip) : slip;
    this.#slip ??= error;
    throw error;
  }

  /** @throws TypeError if the function has ended */
  refuseLateCall(): void {
    if (this.#isOver)
      this.refuse(
        'the function of transaction() had ended before this call: await all its work inside the function',
      );
  }

  /** Counts a read as open until it ends. */
  async reading<T>(read: Promise<T>): Promise<T> {
    this.#openReads += 1;
    try {
      return await read;
    } finally {
      this.#openReads -= 1;
    }
  }

  /** Ends a run whose function has thrown. `Promise.all` leaves reads open then, which is no slip. */
  threw(): void {
    this.#isOver = true;
  }

  /** Ends a run whose function has returned. */
  async returned(clock: Clock): Promise<void> {
    this.#isOver = true;
    if (this.#openReads > 0)
      this.#slip ??= new TypeError(
        'the function of transaction() returned while it was still reading, so nothing was written: await every read, and use for...of or Promise.all instead of forEach',
      );
    // Forgotten work that waits for no I/O makes its late call in this turn of the event loop.
    if (clock.afterReads) await new Promise<void>((resolve) => clock.afterReads?.(resolve));
  }

  /** @throws the first slip */
  throwSlip(): void {
    if (this.#slip !== undefined) throw this.#slip;
  }
}
