import { KvError } from '../../core/errors.js';
import type { Clock } from '../../env/clock.js';
import type { ClientConnection, Endpoint } from '../transport.js';
import type { Connections } from './connections.js';

/**
 * A node that leaves an admin request unanswered for this long is tried last. Nodes wait half as
 * long for their peers.
 */
const SILENT_MS = 2_000;

/** Orders nodes for an admin request: the most recent responder first, unresponsive nodes last. */
export class NodeRanking {
  readonly #clock: Clock;
  readonly #connections: Connections;
  readonly #pendingSinceMs = new WeakMap<ClientConnection, number>();
  #last: Endpoint | undefined;

  constructor(clock: Clock, connections: Connections) {
    this.#clock = clock;
    this.#connections = connections;
  }

  /** Sends a request, and records how it ends. */
  async track<T>(connection: ClientConnection, send: () => Promise<T>): Promise<T> {
    this.recordSent(connection);
    try {
      const response = await send();
      this.recordReply(connection);
      return response;
    } catch (error) {
      if (error instanceof KvError) this.failed(connection, error);
      throw error;
    }
  }

  /** Records that a request was sent on this connection. */
  recordSent(connection: ClientConnection): void {
    if (!this.#pendingSinceMs.has(connection))
      this.#pendingSinceMs.set(connection, this.#clock.monotonicMs());
  }

  /** Records a reply from the node, which may be an error. */
  recordReply(connection: ClientConnection): void {
    this.#pendingSinceMs.delete(connection);
    this.#last = connection.endpoint;
  }

  /** Records a failed request. */
  failed(connection: ClientConnection, { code }: KvError): void {
    // The process may be paused. Treat the reply as outstanding until the node replies to another
    // request.
    if (code === 'KV_READ_TIMEOUT') return;
    if (code !== 'KV_UNREACHABLE' && code !== 'KV_ANSWER_LOST') {
      this.recordReply(connection);
      return;
    }
    this.#pendingSinceMs.delete(connection);
    if (this.#last === connection.endpoint) this.#last = undefined;
  }

  /** Whether the node accepts requests but does not reply. */
  isSilent(connection: ClientConnection): boolean {
    const sinceMs = this.#pendingSinceMs.get(connection);
    return sinceMs !== undefined && this.#clock.monotonicMs() - sinceMs > SILENT_MS;
  }

  /** Returns the connections in the order to try them. */
  of(routes: readonly ClientConnection[]): readonly ClientConnection[] {
    const last = this.#last === undefined ? [] : [this.#connections.to(this.#last)];
    const all = [...new Set([...last, ...routes])];
    const isSilent = (connection: ClientConnection): boolean => this.isSilent(connection);
    return [...all.filter((one) => !isSilent(one)), ...all.filter(isSilent)];
  }
}
