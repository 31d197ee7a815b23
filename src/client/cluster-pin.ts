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
  /** Connections to the endpoints that the client was given. */
  readonly given: () => readonly ClientConnection[];
  /** Connections to every node that the client knows, the best ones first. */
  readonly known: () => readonly ClientConnection[];
}

/** The endpoints are asked again after this time which cluster they belong to. */
const FRESH_MS = 10_000;
/** At most this often all known nodes are asked whether they have moved to another cluster. */
const MOVED_MS = 1_000;

/**
 * Keeps a client in one cluster: the first one that answers it. A key of one cluster is `not found` in another, and the two answers
 * look the same. Two clusters may have one name, so only ids are compared.
 *
 * The client moves to another cluster only when every node that it knows answers from that one, as after a test cluster was recreated.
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

  /** Says why a node of that cluster is sent no operation. A node that does not say its cluster is admitted. */
  admit(address: string, clusterId: string): KvError | undefined {
    if (clusterId === '') return undefined;
    this.#clusterId ??= clusterId;
    if (clusterId === this.#clusterId) return undefined;
    void this.#follow(clusterId);
    return new KvError(
      'KV_CLUSTER_MISMATCH',
      `${address} belongs to cluster ${clusterId}, and this client works with cluster ${this.#clusterId}`,
    );
  }

  /** The same for a node that describes the ring; resolves when the client has followed, if it does. */
  async admitRing(by: string, { clusterId }: DescribeView): Promise<KvError | undefined> {
    if (this.#clusterId !== undefined && clusterId !== this.#clusterId)
      await this.#follow(clusterId);
    return this.admit(by, clusterId);
  }

  /**
   * Why a key that was not found may be in another cluster: the endpoints belong to several, and this client does not work with the one
   * that most of them belong to. Only the first call waits for the endpoints, and those while there is a doubt.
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

  /** Which cluster each endpoint belongs to, as far as they answer within a second. */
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

  /** Whether most of the endpoints belong to the cluster of this client; while that is not known, whether all belong to one. */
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

/** Undefined when the node does not answer within a second. */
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
