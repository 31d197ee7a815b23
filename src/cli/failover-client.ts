import type { KvClient } from '../client/client.js';
import type { Endpoint } from '../client/transport.js';
import { KvError } from '../core/errors.js';
import type { StatusQuery, StatusView } from '../core/views/status-views.js';
import { parseAddress } from '../host/host-port.js';
import { assert } from '../stdx/assert.js';

type Connect = (endpoints: readonly Endpoint[]) => Promise<KvClient>;

/** What a status says about where a cluster's nodes are. */
export interface KnownMembers {
  readonly clusterId: string;
  readonly nodes: readonly { readonly address: string; readonly state?: string }[];
}

/** Polls cluster status, and fails over to a discovered node when the current one is lost. */
export class FailoverClient {
  readonly #connect: Connect;
  #endpoints: readonly Endpoint[];
  #client: KvClient | undefined;
  #learned: readonly Endpoint[] = [];

  constructor(endpoints: readonly Endpoint[], connect: Connect) {
    this.#endpoints = endpoints;
    this.#connect = connect;
  }

  /** @throws KvError; the next call tries other nodes */
  async status(query?: StatusQuery): Promise<StatusView> {
    const view = await this.use((client) => client.status(query));
    this.learn(view);
    return view;
  }

  /** The number of nodes that it can fail over to. */
  get size(): number {
    return this.#learned.length;
  }

  /** Remembers the nodes to fail over to. */
  learn({ nodes }: KnownMembers): void {
    this.#learned = nodes.flatMap((node) => {
      const address = parseAddress(node.address);
      return node.state === 'down' || 'wanted' in address ? [] : [address];
    });
  }

  /** @throws KvError; the next call tries other nodes */
  async use<T>(call: (client: KvClient) => Promise<T>): Promise<T> {
    this.#client ??= await this.#connect(this.#endpoints);
    try {
      return await call(this.#client);
    } catch (error) {
      if (error instanceof KvError) this.#moveOn();
      throw error;
    }
  }

  /** Fetches the status, then runs a further query with the same client. @throws KvError */
  async query<T>(query: (client: KvClient, status: StatusView) => Promise<T>): Promise<T> {
    const status = await this.status();
    const client = this.#client;
    assert(client !== undefined, 'a successful status call leaves a client');
    return await query(client, status);
  }

  close(): void {
    this.#client?.close();
    this.#client = undefined;
  }

  /**
   * Puts recently live nodes first. Keeps the given endpoints, which may be the only ones known.
   */
  #moveOn(): void {
    this.close();
    const all = [...this.#learned, ...this.#endpoints];
    // A node that has left the cluster still responds, with a refusal, so it must not stay first.
    this.#learned = [...this.#learned.slice(1), ...this.#learned.slice(0, 1)];
    const byAddress = new Map(all.map((one) => [`${one.host} ${one.port}`, one]));
    this.#endpoints = [...byAddress.values()];
  }
}
