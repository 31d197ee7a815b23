import type { KvError } from '../core/errors.js';
import type { Clock } from '../env/clock.js';
import type { Connections } from './connections.js';
import type { ClientConnection, Endpoint } from './transport.js';

/** A node that owes an answer to an administrative question for this long is asked last; it gives its peers half of it. */
const SILENT_MS = 2_000;

/** Orders the nodes for an administrative question: the one that answered last comes first, silent ones come last. */
export class AnswerOrder {
  readonly #clock: Clock;
  readonly #connections: Connections;
  readonly #owingSinceMs = new WeakMap<ClientConnection, number>();
  #last: Endpoint | undefined;

  constructor(clock: Clock, connections: Connections) {
    this.#clock = clock;
    this.#connections = connections;
  }

  /** A question is sent over this connection. */
  asked(connection: ClientConnection): void {
    if (!this.#owingSinceMs.has(connection))
      this.#owingSinceMs.set(connection, this.#clock.monotonicMs());
  }

  /** The node has answered, whatever it said. */
  answered(connection: ClientConnection): void {
    this.#owingSinceMs.delete(connection);
    this.#last = connection.endpoint;
  }

  /** The question has failed. */
  failed(connection: ClientConnection, { code }: KvError): void {
    // The node may be stopped: it owes the answer until it gives another one.
    if (code === 'KV_READ_TIMEOUT') return;
    if (code !== 'KV_UNREACHABLE' && code !== 'KV_ANSWER_LOST') {
      this.answered(connection);
      return;
    }
    this.#owingSinceMs.delete(connection);
    if (this.#last === connection.endpoint) this.#last = undefined;
  }

  /** Whether a node takes questions and does not answer them. */
  isSilent(connection: ClientConnection): boolean {
    const sinceMs = this.#owingSinceMs.get(connection);
    return sinceMs !== undefined && this.#clock.monotonicMs() - sinceMs > SILENT_MS;
  }

  /** The connections in the order in which to ask. */
  of(routes: readonly ClientConnection[]): readonly ClientConnection[] {
    const last = this.#last === undefined ? [] : [this.#connections.to(this.#last)];
    const all = [...new Set([...last, ...routes])];
    const isSilent = (connection: ClientConnection): boolean => this.isSilent(connection);
    return [...all.filter((one) => !isSilent(one)), ...all.filter(isSilent)];
  }
}
