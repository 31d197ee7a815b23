import { KvError } from '../../core/errors.js';
import { assert } from '../../stdx/assert.js';
import { formatSize } from '../../stdx/size.js';

/** Memory charged per request on top of its payload, for the objects that carry it. */
export const REQUEST_OVERHEAD_BYTES = 512;

/**
 * Limits the bytes of requests in flight. Requests over the limit are rejected, never queued.
 *
 * A child budget also charges its parent: a session charges the client budget, which charges the
 * node budget.
 */
export class ByteBudget {
  readonly #limitBytes: number;
  readonly #parent: ByteBudget | undefined;
  #usedBytes = 0;

  constructor(limitBytes: number, parent?: ByteBudget) {
    assert(limitBytes > 0, 'the budget limit is positive');
    this.#limitBytes = limitBytes;
    this.#parent = parent;
  }

  /** Bytes admitted and not yet released. */
  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** Creates a child budget with its own limit. */
  child(limitBytes: number): ByteBudget {
    return new ByteBudget(limitBytes, this);
  }

  /**
   * Reserves the bytes in this budget and all its parents, or returns false. Release each
   * reservation once. An unused budget admits one request of any size.
   */
  admit(sizeBytes: number): boolean {
    if (this.#usedBytes > 0 && this.#usedBytes + sizeBytes > this.#limitBytes) return false;
    if (this.#parent?.admit(sizeBytes) === false) return false;
    this.#usedBytes += sizeBytes;
    return true;
  }

  /** Releases bytes reserved by `admit`. */
  release(sizeBytes: number): void {
    this.#usedBytes -= sizeBytes;
    assert(this.#usedBytes >= 0, 'only admitted bytes are released');
    this.#parent?.release(sizeBytes);
  }

  /** Builds the error for a rejected request. */
  overloaded(what: string): KvError {
    return new KvError(
      'KV_OVERLOADED',
      `overloaded: ${what} has ${formatSize(this.#usedBytes)} of requests in flight, the limit is ${formatSize(this.#limitBytes)}; slow down and retry`,
    );
  }
}
