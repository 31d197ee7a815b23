import type { EventEmitter } from 'node:events';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Inbound } from '../tls/tls-inbound.js';

/** Bounds the open streams of one method, so that a single connection cannot take them all. */
export class StreamQuota {
  readonly #ofConnection = new WeakMap<Inbound, number>();
  readonly #holder: string;
  readonly #max: number;
  #open = 0;

  constructor(holder: 'node' | 'router', max = 0) {
    this.#max = Math.max(max, LIMITS.clientsMin);
    this.#holder = holder;
  }

  /** Counts a stream until it closes, or returns the error to refuse it with. */
  take(connection: Inbound, call: EventEmitter): KvError | undefined {
    if (this.#open >= this.#max) return tooMany(this.#holder);
    if ((this.#ofConnection.get(connection) ?? 0) >= LIMITS.standardStreams)
      return tooMany('connection');
    this.#count(connection, 1);
    call.once('close', () => this.#count(connection, -1));
    return undefined;
  }

  #count(connection: Inbound, change: number): void {
    this.#open += change;
    this.#ofConnection.set(connection, (this.#ofConnection.get(connection) ?? 0) + change);
  }
}

function tooMany(holder: string): KvError {
  return new KvError('KV_OVERLOADED', `the ${holder} has too many open streams of this method`);
}
