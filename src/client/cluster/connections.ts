import { LIMITS } from '../../core/limits.js';
import type { Clock } from '../../env/clock.js';
import { formatAddress } from '../../stdx/address.js';
import { clientClosed } from '../operations/open-calls.js';
import type { AdmitsCluster, ClientConnection, ClientTransport, Endpoint } from '../transport.js';
import { NodeHealth } from './node-health.js';

/** The parts of a `ClusterPin` that keep connections to its cluster. */
interface Pin {
  readonly clusterId: string | undefined;
  admit(address: string, clusterId: string): ReturnType<AdmitsCluster>;
}

/** Holds one connection per endpoint, from first use until the client closes. */
export class Connections {
  readonly #transport: ClientTransport;
  readonly #clock: Clock;
  readonly #pin: Pin;
  readonly #byAddress = new Map<string, ClientConnection>();
  /**
   * Endpoint objects live as long as their token map, so most lookups avoid formatting an address.
   */
  #byObject = new WeakMap<Endpoint, ClientConnection>();
  readonly #health = new WeakMap<ClientConnection, NodeHealth>();
  /** When each unresponsive node was last probed. */
  readonly #probedMs = new WeakMap<ClientConnection, number>();
  #second: ClientConnection | undefined;
  readonly #closing = new AbortController();
  #closed = false;

  constructor(transport: ClientTransport, clock: Clock, pin: Pin) {
    this.#pin = pin;
    this.#transport = transport;
    this.#clock = clock;
  }

  /**
   * Returns the connection to an endpoint.
   * @throws KvError KV_UNREACHABLE after `close`, because a new connection would leak
   */
  to(endpoint: Endpoint): ClientConnection {
    if (this.#closed) throw clientClosed();
    const known = this.#byObject.get(endpoint);
    if (known !== undefined) return known;
    const address = formatAddress(endpoint);
    const connection = this.#byAddress.getOrInsertComputed(address, () => this.#open(endpoint));
    this.#byObject.set(endpoint, connection);
    return connection;
  }

  /**
   * Returns a connection to each endpoint, or two to a single one. A load balancer usually leads
   * them to different routers.
   */
  atLeastTwo(endpoints: readonly Endpoint[]): readonly ClientConnection[] {
    const all = [...new Set(endpoints.map((endpoint) => this.to(endpoint)))];
    const [first] = all;
    if (first === undefined || all.length > 1) return all;
    this.#second ??= this.#open(first.endpoint);
    return [first, this.#second];
  }

  /** Returns the health tracker for a connection. */
  healthOf(connection: ClientConnection): NodeHealth {
    return this.#health.getOrInsertComputed(connection, () => new NodeHealth());
  }

  /**
   * Whether the connection is usable and its node appears to serve clients. A short stall does not
   * count.
   */
  works(connection: ClientConnection): boolean {
    if (connection.state() === 'broken') return false;
    const health = this.#health.get(connection);
    const nowMs = this.#clock.monotonicMs();
    if (health === undefined) return true;
    if (health.isBackingOff(nowMs)) return false;
    if (nowMs - health.stalledSinceMs <= LIMITS.stallFailoverMs) return true;
    this.#probeIfDue(connection, health);
    return false;
  }

  /** Like `works`, but also requires an established connection. */
  isReady(connection: ClientConnection): boolean {
    return connection.state() === 'ready' && this.works(connection);
  }

  /** Like `isReady`, but also false during a short stall, and while the node catches up. */
  isPrompt(connection: ClientConnection): boolean {
    if (connection.state() !== 'ready') return false;
    const health = this.healthOf(connection);
    if (!health.isStalled) return health.isSettled(this.#clock.monotonicMs());
    this.#probeIfDue(connection, health);
    return false;
  }

  /** Whether the node has lately refused for lack of processor time. */
  isStarved(connection: ClientConnection): boolean {
    return this.healthOf(connection).isStarved(this.#clock.monotonicMs());
  }

  /** Whether the node has replied lately. If not, a probe finds out for the next call. */
  isReplying(connection: ClientConnection): boolean {
    const health = this.healthOf(connection);
    const silentMs = this.#clock.monotonicMs() - health.lastReplyMs;
    if (!health.isStalled && silentMs <= LIMITS.silentNodeProbeMs) return this.works(connection);
    this.#probe(connection, health);
    return false;
  }

  /** Closes the connections to all endpoints not in `wanted`. */
  retain(wanted: readonly Endpoint[]): void {
    const keep = new Set(wanted.map(formatAddress));
    for (const [address, connection] of this.#byAddress) {
      if (keep.has(address)) continue;
      connection.close();
      this.#byAddress.delete(address);
      this.#byObject = new WeakMap();
    }
  }

  /** Closes all connections permanently. */
  close(): void {
    this.#closed = true;
    this.retain([]);
    this.#second?.close();
    this.#closing.abort();
  }

  #open(endpoint: Endpoint): ClientConnection {
    const address = formatAddress(endpoint);
    const admits: AdmitsCluster = (clusterId) => this.#pin.admit(address, clusterId);
    const connection = this.#transport.connect(endpoint, admits, this.#closing.signal);
    connection.expectCluster?.(() => this.#pin.clusterId);
    return connection;
  }

  /**
   * Probes a node during a long stall, so that detecting its recovery puts no operation at risk.
   */
  #probeIfDue(connection: ClientConnection, health: NodeHealth): void {
    if (this.#clock.monotonicMs() - health.stalledSinceMs > LIMITS.stallFailoverMs)
      this.#probe(connection, health);
  }

  #probe(connection: ClientConnection, health: NodeHealth): void {
    const nowMs = this.#clock.monotonicMs();
    const probedMs = this.#probedMs.get(connection) ?? Number.NEGATIVE_INFINITY;
    if (nowMs - probedMs < LIMITS.silentNodeProbeMs || health.isStarved(nowMs)) return;
    this.#probedMs.set(connection, nowMs);
    connection.describe(LIMITS.silentNodeProbeMs).then(
      () => {
        health.recordReply(this.#clock.monotonicMs());
      },
      () => {
        // Still unresponsive. A later call probes it again.
      },
    );
  }
}
