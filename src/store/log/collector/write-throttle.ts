import type { Clock } from '../../../env/clock.js';

/**
 * The longest that one batch waits, with ample space and with none. The clock ceiling shares those
 * batches, and must be stored within two seconds.
 */
const WAIT_MS = { min: 50, max: 1_000 };
/** The credit that a byte costs when no space is left. Above 1, the log shrinks faster. */
const MAX_COST = 2;
const BATCH_GROWTH = 1.25;

/** Slows writers to the rate of the collector: it earns credit as it works, and batches spend it. */
export class WriteThrottle {
  readonly #clock: Pick<Clock, 'after'>;
  /** How far the collector may be ahead or behind. */
  readonly #maxBytes: number;
  #creditBytes = 0;
  #waiting: PromiseWithResolvers<void> | undefined;
  #batchBytes = Infinity;

  constructor(clock: Pick<Clock, 'after'>, maxBytes: number) {
    this.#clock = clock;
    this.#maxBytes = maxBytes;
  }

  /**
   * The size at which a batch should end. It halves when a wait runs out while space is short, so
   * that even the slowest collector sets the rate, and grows again with each later batch.
   */
  get batchBytes(): number {
    return this.#batchBytes;
  }

  /**
   * Charges a batch, and returns a promise if it must wait. Cost and wait grow with the `shortage`
   * of disk space, from 0 to 1. The batch costs at least `minBytes`.
   */
  admit(bytes: number, shortage: number, minBytes: number): Promise<void> | undefined {
    const costBytes = Math.max(minBytes, bytes * shortage * MAX_COST);
    this.#batchBytes = shortage === 0 ? Infinity : this.#batchBytes * BATCH_GROWTH;
    if (costBytes === 0) return undefined;
    // Cap the debt before charging this batch, so that a batch of large values is charged in full.
    this.#creditBytes = Math.max(-this.#maxBytes, this.#creditBytes) - costBytes;
    if (this.#creditBytes >= 0) return undefined;
    const waiting = (this.#waiting ??= Promise.withResolvers());
    const waitMs = WAIT_MS.min + (WAIT_MS.max - WAIT_MS.min) * shortage * shortage;
    const timer = this.#clock.after(waitMs, () => {
      if (shortage > 0) this.#batchBytes = Math.max(1, Math.min(this.#batchBytes, bytes) / 2);
      this.release();
    });
    return waiting.promise.then(() => {
      timer.cancel();
    });
  }

  addCredit(bytes: number): void {
    this.#creditBytes = Math.min(this.#maxBytes, this.#creditBytes + bytes);
    if (this.#creditBytes >= 0) this.release();
  }

  /** Lets the waiting batches go. */
  release(): void {
    this.#waiting?.resolve();
    this.#waiting = undefined;
  }
}
