import { KvError } from '../core/errors.js';
import type { Clock } from '../env/clock.js';
import { Flights, type Waiter } from '../env/flights.js';
import { ROUTER_LIMITS } from './router-limits.js';

/** Sends one call to the nodes. */
type View<T> = (remainingMs: number) => Promise<T>;

interface Viewer<T> extends Waiter {
  readonly view: View<T>;
  readonly deadlineMs: number;
  readonly resolve: (response: Promise<T>) => void;
}

/**
 * Lets concurrent viewing calls with the same name share one request. A call never shares a request
 * that began before it, so its response is as recent as its own would have been.
 */
export class SharedViews<T> {
  readonly #clock: Clock;
  readonly #flights: Flights<Viewer<T>>;
  #viewers = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#flights = new Flights({
      clock,
      overdueMs: ROUTER_LIMITS.sharedViewWaitMs,
      start: (viewers, finish) => {
        const deadlineMs = viewers.reduce((max, one) => Math.max(max, one.deadlineMs), -Infinity);
        const response = viewers[0]!.view(deadlineMs - clock.monotonicMs()).finally(finish);
        for (const { resolve } of viewers) resolve(response);
      },
      // These flights are never closed: once the router is, their requests fail.
      abandon: () => undefined,
    });
  }

  /** `name` must hold everything that the response depends on, including the caller. @throws KvError */
  async run(name: string, view: View<T>, remainingMs: number): Promise<T> {
    if (this.#viewers >= ROUTER_LIMITS.sharedViews)
      throw new KvError(
        'KV_OVERLOADED',
        'the router has too many status requests in flight; retry later',
      );
    const deadlineMs = this.#clock.monotonicMs() + remainingMs;
    this.#viewers += 1;
    try {
      return await new Promise((resolve) => {
        this.#flights.join(name, { view, deadlineMs, resolve, isWaiting: () => true });
      });
    } finally {
      this.#viewers -= 1;
    }
  }
}
