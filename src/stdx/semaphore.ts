import { assert } from './assert.js';
import { onAbort } from './on-abort.js';

/** The maximum numbers of permit holders and waiters. */
export interface SemaphoreLimits {
  readonly permits: number;
  readonly maxWaiting: number;
}

/** Thrown when the wait queue is full. The caller should shed the work. */
export class SemaphoreFull extends Error {
  override readonly name = 'SemaphoreFull';
}

/** A FIFO semaphore with at most `permits` holders and `maxWaiting` waiters. */
export class Semaphore {
  readonly #maxWaiting: number;
  // A Set keeps the order of arrival and lets a cancelled waiter leave from the middle.
  readonly #waiting = new Set<PromiseWithResolvers<void>>();
  #free: number;

  constructor({ permits, maxWaiting }: SemaphoreLimits) {
    assert(permits > 0 && maxWaiting >= 0, 'a semaphore needs permits');
    this.#free = permits;
    this.#maxWaiting = maxWaiting;
  }

  get free(): number {
    return this.#free;
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  /** Takes a permit if one is free and there are no waiters. */
  tryAcquire(): boolean {
    if (this.#free === 0) return false;
    this.#free -= 1;
    return true;
  }

  /**
   * Waits for a permit. Rejects with `SemaphoreFull`, or with the reason of `signal` if it aborts
   * first.
   */
  async acquire(signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    if (this.tryAcquire()) return;
    if (this.#waiting.size >= this.#maxWaiting)
      throw new SemaphoreFull(`${this.#maxWaiting} are already waiting`);
    const turn = Promise.withResolvers<void>();
    this.#waiting.add(turn);
    const stay =
      signal &&
      onAbort(signal, () => {
        // A waiter that already has its permit has left the queue, so the abort is ignored.
        if (this.#waiting.delete(turn)) turn.reject(signal.reason);
      });
    try {
      await turn.promise;
    } finally {
      stay?.();
    }
  }

  /** Runs `work` with a permit. If the queue is full, it rejects with the error of `whenFull`. */
  async run<T>(work: () => Promise<T>, whenFull?: () => Error): Promise<T> {
    if (whenFull && this.#free === 0 && this.waiting >= this.#maxWaiting) throw whenFull();
    await this.acquire();
    try {
      return await work();
    } finally {
      this.release();
    }
  }

  /** Releases a permit, handing it to the oldest waiter if there is one. */
  release(): void {
    for (const next of this.#waiting) {
      this.#waiting.delete(next);
      next.resolve();
      return;
    }
    this.#free += 1;
  }
}
