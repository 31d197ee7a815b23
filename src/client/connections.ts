import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { Clock } from '../env/clock.js';
import { NodeHealth } from './node-health.js';
import type { AdmitsCluster, ClientConnection, ClientTransport, Endpoint } from './transport.js';

/** One connection per endpoint, made at the first use, kept until the client closes. */
export class Connections {
  readonly #transport: ClientTransport;
  readonly #clock: Clock;
  readonly #admits: (address: string, clusterId: string) => ReturnType<AdmitsCluster>;
  readonly #byAddress = new Map<string, ClientConnection>();
  /** Endpoint objects live as long as a token map, so most look-ups need no text. */
  #byObject = new WeakMap<Endpoint, ClientConnection>();
  readonly #watches = new WeakMap<ClientConnection, NodeHealth>();
  /** When each silent node was last asked whether it is still there. */
  readonly #askedMs = new WeakMap<ClientConnection, number>();
  #closed = false;

  /** `admits` says why a node of a cluster is sent no operation. */
  constructor(
    transport: ClientTransport,
    clock: Clock,
    admits: (address: string, clusterId: string) => ReturnType<AdmitsCluster>,
  ) {
    this.#admits = admits;
    this.#transport = transport;
    this.#clock = clock;
  }

  /** The connection to an endpoint. @throws KvError KV_UNREACHABLE after `close`: nobody would close a new one */
  to(endpoint: Endpoint): ClientConnection {
    if (this.#closed) throw new KvError('KV_UNREACHABLE', 'the client is closed');
    const known = this.#byObject.get(endpoint);
    if (known !== undefined) return known;
    const address = addressOf(endpoint);
    const connection =
      this.#byAddress.get(address) ??
      this.#transport.connect(endpoint, (clusterId) => this.#admits(address, clusterId));
    this.#byAddress.set(address, connection);
    this.#byObject.set(endpoint, connection);
    return connection;
  }

  /** What is known of the answers that come over a connection. */
  watchOf(connection: ClientConnection): NodeHealth {
    let watch = this.#watches.get(connection);
    if (watch === undefined) {
      watch = new NodeHealth();
      this.#watches.set(connection, watch);
    }
    return watch;
  }

  /** True when the connection stands and the node behind it serves clients, as far as is known; a silent one is asked whether it is there. */
  works(connection: ClientConnection): boolean {
    if (connection.state() === 'broken') return false;
    const watch = this.#watches.get(connection);
    const nowMs = this.#clock.monotonicMs();
    if (watch === undefined) return true;
    if (watch.rests(nowMs)) return false;
    if (!watch.silent(nowMs)) return true;
    this.#ask(connection, watch);
    return false;
  }

  /** As `works`, and an operation need not wait for the connection. */
  isReady(connection: ClientConnection): boolean {
    return connection.state() === 'ready' && this.works(connection);
  }

  /** Closes the connections to endpoints that are no longer wanted. */
  retain(wanted: readonly Endpoint[]): void {
    const keep = new Set(wanted.map(addressOf));
    for (const [address, connection] of this.#byAddress) {
      if (keep.has(address)) continue;
      connection.close();
      this.#byAddress.delete(address);
      this.#byObject = new WeakMap();
    }
  }

  /** Closes all connections, for good. */
  close(): void {
    this.#closed = true;
    this.retain([]);
  }

  /** No operation is spent on finding out that a node goes on. */
  #ask(connection: ClientConnection, watch: NodeHealth): void {
    const nowMs = this.#clock.monotonicMs();
    const askedMs = this.#askedMs.get(connection) ?? Number.NEGATIVE_INFINITY;
    if (nowMs - askedMs < LIMITS.silentNodeAskMs) return;
    this.#askedMs.set(connection, nowMs);
    connection.describe(LIMITS.silentNodeAskMs).then(
      () => {
        watch.heard(this.#clock.monotonicMs());
      },
      () => {
        // It stays silent, and is asked again.
      },
    );
  }
}

/** The text form of an endpoint, unique per endpoint. */
export function addressOf(endpoint: Endpoint): string {
  return endpoint.host.includes(':')
    ? `[${endpoint.host}]:${endpoint.port}`
    : `${endpoint.host}:${endpoint.port}`;
}
