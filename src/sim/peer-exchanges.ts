import { KvError } from '../core/errors.js';
import { once } from './once.js';
import type { SimProcess } from './sim-process.js';
import type { Listener } from './wire.js';

/** A request that awaits its reply. Exactly one of the callbacks is called. */
export interface Pending<Reply> {
  readonly respond: (reply: Reply) => void;
  readonly fail: (error: KvError) => void;
}

/** Sends a request once the peer is connected. */
export type Send<Reply> = (server: Listener, settle: Pending<Reply>) => void;

/** A request and its completion callbacks. */
interface Exchange<Reply> {
  readonly remainingMs: number;
  readonly settle: Pending<Reply>;
  readonly send: Send<Reply>;
}

interface Waiting {
  readonly start: (server: Listener) => void;
  readonly fail: (error: KvError) => void;
}

/**
 * The requests on one link that await a connection or a reply. Each settles once, by its deadline.
 */
export class PeerExchanges {
  readonly #process: SimProcess;
  readonly #waiting = new Set<Waiting>();
  readonly #open = new Set<Waiting>();

  constructor(process: SimProcess) {
    this.#process = process;
  }

  /** Sends the request immediately if connected, and otherwise queues it. */
  begin<Reply>(server: Listener | undefined, { remainingMs, settle, send }: Exchange<Reply>): void {
    const finish = once((end: () => void) => {
      timer.cancel();
      this.#waiting.delete(entry);
      this.#open.delete(entry);
      end();
    });
    const pending: Pending<Reply> = {
      respond: (reply) => {
        finish(() => {
          settle.respond(reply);
        });
      },
      fail: (error) => {
        finish(() => {
          settle.fail(error);
        });
      },
    };
    const entry: Waiting = {
      start: (other) => {
        this.#open.add(entry);
        send(other, pending);
      },
      fail: pending.fail,
    };
    const timer = this.#process.after(remainingMs, () => {
      pending.fail(new KvError('KV_READ_TIMEOUT', `no reply in ${remainingMs} ms`));
    });
    if (server === undefined) this.#waiting.add(entry);
    else entry.start(server);
  }

  /** Sends the queued requests once the connection is up. */
  startAll(server: Listener): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const entry of waiting) entry.start(server);
  }

  /** Fails all requests when the connection breaks or cannot be established. */
  failAll(error: KvError): void {
    for (const entry of [...this.#waiting, ...this.#open]) entry.fail(error);
  }
}
