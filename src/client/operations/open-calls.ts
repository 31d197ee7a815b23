import { KvError } from '../../core/errors.js';
import type { Clock, Timer } from '../../env/clock.js';

export interface OpenCallsParts {
  readonly clock: Clock;
  /** How long a close waits for a call that sends nothing, such as a stuck transaction body. */
  readonly timeoutMs: number;
  /** Closes the connections, and fails whatever is still queued or in flight. */
  readonly shut: () => void;
}

/**
 * Tracks the calls that a client has accepted, so that an awaited `close()` lets them finish. A
 * close that is not awaited fails them at once, which is how programs abandon their work.
 */
export class OpenCalls {
  readonly #parts: OpenCallsParts;
  readonly #done = Promise.withResolvers<void>();
  #state: 'open' | 'closing' | 'draining' | 'closed' = 'open';
  #calls = 0;
  /** Calls that are a single request, and so end by their own timeout. */
  #requests = 0;
  #requestsEnded = 0;
  #isContinuing = false;
  #timer: Timer | undefined;

  constructor(parts: OpenCallsParts) {
    this.#parts = parts;
  }

  /** Whether new calls are accepted. */
  get isOpen(): boolean {
    return this.#state === 'open';
  }

  /** Whether nothing more may be sent. */
  get isClosed(): boolean {
    return this.#state === 'closing' || this.#state === 'closed';
  }

  /** Accepts a single request. Follow it with `endRequest`. @throws KvError after `close` */
  beginRequest(): void {
    this.#begin();
    this.#requests += 1;
  }

  /** Adds a request that outlasts the open call which started it. Follow it with `endRequest`. */
  extend(): void {
    this.#calls += 1;
    this.#requests += 1;
  }

  endRequest(): void {
    this.#requests -= 1;
    this.#requestsEnded += 1;
    this.#end();
  }

  /** Runs a call that has several steps or runs the caller's code. @throws KvError after `close` */
  async run<T>(call: () => Promise<T>): Promise<T> {
    this.#begin();
    try {
      return await call();
    } finally {
      this.#end();
    }
  }

  /** Starts the next request of an accepted call, which a waiting close still admits. */
  step<T>(request: () => T): T {
    this.#isContinuing = true;
    try {
      return request();
    } finally {
      this.#isContinuing = false;
    }
  }

  close(): PromiseLike<void> {
    if (this.#state === 'open' && this.#calls === 0) this.#shut();
    if (this.#state === 'closed') return this.#done.promise;
    if (this.#state === 'open') this.#state = 'closing';
    void Promise.resolve().then(() => {
      if (this.#state === 'closing') this.#shut();
    });
    return noticingAwait(this.#done.promise, () => {
      if (this.#state !== 'closing') return;
      this.#state = 'draining';
      this.#limitIdleness();
    });
  }

  #begin(): void {
    const isAdmitted = this.isOpen || (this.#state === 'draining' && this.#isContinuing);
    if (!isAdmitted) throw clientClosed();
    this.#calls += 1;
  }

  #end(): void {
    this.#calls -= 1;
    if (this.#calls > 0 || this.#state !== 'draining') return;
    this.#timer?.cancel();
    // The program must see each result, or its unhandled rejection, before it can exit.
    this.#timer = this.#parts.clock.after(0, () => this.#shut());
  }

  #limitIdleness(): void {
    const ended = this.#requestsEnded;
    this.#timer = this.#parts.clock.after(this.#parts.timeoutMs, () => {
      if (this.#requests === 0 && this.#requestsEnded === ended) this.#shut();
      else this.#limitIdleness();
    });
  }

  #shut(): void {
    this.#state = 'closed';
    this.#parts.shut();
    this.#done.resolve();
  }
}

export function clientClosed(): KvError {
  return new KvError('KV_UNREACHABLE', 'the client is closed');
}

/**
 * Wraps a promise to report that the caller waits for it. `await` and `Promise.all` read `then`
 * synchronously, unless they are given a native promise.
 */
function noticingAwait(promise: Promise<void>, awaited: () => void): Promise<void> {
  const used = (): Promise<void> => {
    awaited();
    return promise;
  };
  return {
    get then() {
      return used().then.bind(promise);
    },
    catch: (rejected) => used().catch(rejected),
    finally: (settled) => used().finally(settled),
    [Symbol.toStringTag]: 'Promise',
  };
}
