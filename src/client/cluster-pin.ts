import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import {
  clustersText,
  type DescribeView,
  type EndpointCluster,
} from '../core/views/describe-views.js';
import type { Clock } from '../env/clock.js';
import { addressOf } from './connections.js';
import type { ClientConnection } from './transport.js';

export interface ClusterPinParts {
  readonly clock: Clock;
  /** Connections to the configured endpoints. */
  readonly given: () => readonly ClientConnection[];
  /** Connections to all known nodes, best first. */
  readonly known: () => readonly ClientConnection[];
}

/** How long to cache which cluster each endpoint belongs to. */
const FRESH_MS = 10_000;
/** Minimum interval between checks of whether all known nodes have moved to another cluster. */
const MOVED_MS = 1_000;

/**
 * Pins a client to the first cluster that replies. Otherwise a read sent to the wrong cluster would
 * look like an ordinary `not found`. Cluster names are not unique, so only ids are compared.
 *
 * The client switches clusters only when every known node reports the same new cluster, for example
 * after a test cluster is recreated.
 */
export class ClusterPin {
  readonly #parts: ClusterPinParts;
  #clusterId: string | undefined;
  #doubt: KvError | undefined;
  #looked = false;
  #lookedMs = Number.NEGATIVE_INFINITY;
  #looking: Promise<void> = Promise.resolve();
  #movedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: ClusterPinParts) {
    this.#parts = parts;
  }

  /**
   * Returns an error if the node belongs to another cluster. A node that reports no cluster id is
   * admitted.
   */
  admit(address: string, clusterId: string): KvError | undefined {
    if (clusterId === '') return undefined;
    this.#clusterId ??= clusterId;
    if (clusterId === this.#clusterId) return undefined;
    void this.#follow(clusterId);
    return new KvError(
      'KV_CLUSTER_MISMATCH',
      `${address} belongs to cluster ${clusterId}, but this client uses cluster ${this.#clusterId}`,
    );
  }

  /**
   * Like `admit`, for a node that supplies the ring, but first waits for a possible switch to its
   * cluster.
   */
  async admitRing(by: string, { clusterId }: DescribeView): Promise<KvError | undefined> {
    if (this.#clusterId !== undefined && clusterId !== this.#clusterId)
      await this.#follow(clusterId);
    return this.admit(by, clusterId);
  }

  /**
   * Returns an error if a missing key might be in another cluster. That is the case when the
   * endpoints span several clusters and the pinned one has no majority among them. Waits for the
   * endpoints only on the first call and while the mismatch lasts.
   */
  async doubt(): Promise<KvError | undefined> {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - this.#lookedMs >= FRESH_MS) {
      this.#lookedMs = nowMs;
      this.#looking = this.#look();
    }
    if (!this.#looked || this.#doubt !== undefined) await this.#looking;
    return this.#doubt;
  }

  /** Returns the cluster of each endpoint that replies within a second. */
  async clusters(): Promise<readonly EndpointCluster[]> {
    const found = await Promise.all(
      this.#parts.given().map(async (connection) => {
        const view = await describe(connection);
        const address = addressOf(connection.endpoint);
        return view === undefined
          ? []
          : [{ address, clusterId: view.clusterId, cluster: view.cluster }];
      }),
    );
    return found.flat();
  }

  async #look(): Promise<void> {
    const found = await this.clusters();
    this.#doubt = this.#isMostly(found) ? undefined : notFoundHere(found);
    this.#looked = true;
  }

  /**
   * Whether most endpoints belong to the pinned cluster or, if none is pinned yet, all belong to
   * the same cluster.
   */
  #isMostly(found: readonly EndpointCluster[]): boolean {
    const ownId = this.#clusterId ?? found[0]?.clusterId;
    const own = found.filter(({ clusterId }) => clusterId === ownId);
    if (own.length === found.length) return true;
    return this.#clusterId !== undefined && own.length * 2 > found.length;
  }

  async #follow(clusterId: string): Promise<void> {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - this.#movedMs < MOVED_MS) return;
    this.#movedMs = nowMs;
    for (const connection of this.#parts.known())
      if ((await describe(connection))?.clusterId !== clusterId) return;
    this.#clusterId = clusterId;
  }
}

/** Returns undefined if the node does not reply within a second. */
async function describe(connection: ClientConnection): Promise<DescribeView | undefined> {
  try {
    return await connection.describe(LIMITS.silentNodeAskMs);
  } catch (error) {
    if (error instanceof KvError) return undefined;
    throw error;
  }
}

function notFoundHere(found: readonly EndpointCluster[]): KvError {
  return new KvError(
    'KV_CLUSTER_MISMATCH',
    `the key was not found, but the endpoints belong to different clusters: ${clustersText(found)}`,
    { hints: [`kv status -e ${found.map(({ address }) => address).join(',')}`] },
  );
}
