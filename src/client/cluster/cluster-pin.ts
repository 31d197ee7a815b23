import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { clustersText, type EndpointCluster } from '../../core/views/describe-views.js';
import { formatAddress } from '../../stdx/address.js';
import { onAbort } from '../../stdx/on-abort.js';
import { reportWarning, type ClientOptions } from '../options.js';
import type { ClientConnection, Endpoint } from '../transport.js';
import { describe, EndpointPoll, isNew, majorityOf } from './endpoint-poll.js';

export interface ClusterPinParts {
  readonly options: ClientOptions;
  readonly connect: (endpoint: Endpoint) => ClientConnection;
  /** Connections to all known nodes, best first. */
  readonly known: () => readonly ClientConnection[];
  readonly hasOperated: () => boolean;
}

interface ChooseOptions {
  readonly freshMs?: number;
  readonly signal?: AbortSignal | undefined;
}

/** How long to cache which cluster each endpoint belongs to. */
const FRESH_MS = 10_000;
/** The same while the endpoints disagree, and the interval between checks for a moved cluster. */
const RETRY_MS = 1_000;
/** How long the choice waits for an endpoint that cannot change it, in order to warn about it. */
const GRACE_MS = 100;
/** Maximum number of endpoints that are polled. */
const POLLED_MAX = 16;
/** Maximum number of addresses whose cluster is remembered. */
const SEEN_MAX = 4_096;

/**
 * Pins a client to one cluster. Otherwise a read sent to the wrong cluster would look like an
 * ordinary `not found`. Cluster names are not unique, so only ids are compared.
 *
 * A client with several endpoints polls them before its first call. It follows their majority and
 * warns about the others, and fails if there is no majority. It switches clusters only when every
 * known node reports the same new cluster, for example after a test cluster is recreated. After its
 * first operation that takes two nodes, because one may merely have taken a dead node's address.
 */
export class ClusterPin {
  readonly #parts: ClusterPinParts;
  /** The cluster last seen at each address. */
  readonly #seen = new Map<string, string>();
  readonly #hasChoice: boolean;
  #endpoints: readonly Endpoint[];
  #clusterId: string | undefined;
  #poll: EndpointPoll | undefined;
  #deciding: Promise<void> | undefined;
  /** Why no call may be made. */
  #refusal: KvError | undefined;
  /** Whether most endpoints were down, and the rest belonged to a new cluster. */
  #isProvisional = false;
  #hasConfirmedAbsence = false;
  #warned = '';
  #movedMs = Number.NEGATIVE_INFINITY;
  #isFixed = false;

  constructor(parts: ClusterPinParts) {
    const { endpoints, clusterChoice } = parts.options;
    this.#parts = parts;
    this.#endpoints = endpoints;
    this.#hasChoice = clusterChoice !== 'first' && new Set(endpoints.map(formatAddress)).size > 1;
  }

  /** The configured endpoints. Those that did not reply, or belong to another cluster, come last. */
  get endpoints(): readonly Endpoint[] {
    return this.#endpoints;
  }

  /** Undefined until a node has named its cluster. */
  get clusterId(): string | undefined {
    return this.#clusterId;
  }

  /** Whether an operation may skip `choose`. */
  get isSettled(): boolean {
    if (!this.#hasChoice) return true;
    return this.#clusterId !== undefined && this.#refusal === undefined && !this.#isProvisional;
  }

  /** Whether an admin call, whose reply may not name its cluster, may skip `choose`. */
  get isCurrent(): boolean {
    if (!this.#hasChoice) return true;
    return this.isSettled && this.#deciding === undefined && !this.#isStale(FRESH_MS);
  }

  /** Pins a cluster for good: it is not left even if every node reports another. */
  fix(clusterId: string): void {
    this.#clusterId = clusterId;
    this.#isFixed = true;
  }

  /** Whether a node of another cluster was last seen at this endpoint. */
  isForeign(endpoint: Endpoint): boolean {
    const seen = this.#seen.get(formatAddress(endpoint));
    return seen !== undefined && this.#clusterId !== undefined && seen !== this.#clusterId;
  }

  /**
   * Chooses the cluster, or checks the choice if the last poll is older than `freshMs`. If no
   * endpoint replies or the signal aborts, the call that follows reports it. Returns the time left.
   * @throws KvError KV_CLUSTER_MISMATCH; KV_UNREACHABLE if the timeout is too short to decide
   */
  async choose(
    timeoutMs: number,
    { freshMs = FRESH_MS, signal }: ChooseOptions = {},
  ): Promise<number> {
    if (!this.#hasChoice || timeoutMs <= 0 || signal?.aborted === true) return timeoutMs;
    const { clock } = this.#parts.options;
    const beganMs = clock.monotonicMs();
    const poll = this.#freshPoll(this.isSettled ? freshMs : RETRY_MS);
    const isSettled = this.#deciding === undefined || (await this.#within(poll, timeoutMs, signal));
    if (this.#refusal !== undefined) throw copyOf(this.#refusal);
    // A poll takes longer than its own timeout only if this process was busy.
    const tookMs = Math.min(clock.monotonicMs() - beganMs, LIMITS.requestMs);
    if (isSettled || this.#clusterId !== undefined) return timeoutMs - tookMs;
    const silent = poll.pending().map((address) => `${address}: timed out waiting for a response`);
    throw new KvError('KV_UNREACHABLE', silent.join('; '));
  }

  /**
   * Returns an error if the node belongs to another cluster. A node that reports no cluster id is
   * classified by its last description.
   */
  admit(address: string, reported: string): KvError | undefined {
    const clusterId = reported === '' ? this.#seen.get(address) : reported;
    if (clusterId === undefined) return undefined;
    this.#recordCluster(address, clusterId);
    this.#clusterId ??= clusterId;
    if (clusterId === this.#clusterId) return undefined;
    void this.#follow(clusterId);
    return new KvError(
      'KV_CLUSTER_MISMATCH',
      `${address} belongs to cluster ${clusterId}, but this ${this.#isFixed ? 'router' : 'client'} uses cluster ${this.#clusterId}`,
    );
  }

  /**
   * Returns a node's reply unless it comes from another cluster. Waits for a possible switch first.
   * @throws KvError KV_UNREACHABLE, so that the caller tries another node
   */
  async admitReply<T extends { readonly clusterId: string }>(from: Endpoint, reply: T): Promise<T> {
    const { clusterId } = reply;
    if (this.#clusterId !== undefined && clusterId !== this.#clusterId)
      await this.#follow(clusterId);
    const refusal = this.admit(formatAddress(from), clusterId);
    if (refusal === undefined) return reply;
    throw new KvError('KV_UNREACHABLE', refusal.message, { cause: refusal });
  }

  /**
   * Checks that a member's address has not been taken by a node of another cluster.
   * @throws KvError KV_UNREACHABLE
   */
  async verify(connection: ClientConnection, timeoutMs: number): Promise<void> {
    if (this.#clusterId === undefined) return;
    await this.admitReply(connection.endpoint, await connection.describe(timeoutMs));
  }

  /** Returns an error if a node that has refused a call describes another cluster than the client's. */
  async explainRefusal(
    connection: ClientConnection,
    timeoutMs: number,
  ): Promise<KvError | undefined> {
    if (this.#clusterId === undefined) return undefined;
    const view = await describe(connection, Math.min(timeoutMs, LIMITS.silentNodeProbeMs));
    if (view === undefined) return undefined;
    const reply = await this.admitReply(connection.endpoint, view).catch(expected);
    return reply instanceof KvError ? reply : undefined;
  }

  /**
   * Checks that a key is not missing just because the read went to the wrong cluster. Waits for the
   * endpoints only on the first call and while the cluster is uncertain.
   * @throws KvError KV_CLUSTER_MISMATCH
   */
  async confirmAbsence(): Promise<void> {
    if (this.#endpoints.length < 2) return;
    const poll = this.#freshPoll(this.#hasConfirmedAbsence ? FRESH_MS : RETRY_MS);
    if (this.#hasConfirmedAbsence) return;
    await poll.settled({ graceMs: 0, tieMs: LIMITS.silentNodeProbeMs });
    const uncertainty = this.#uncertainty(poll);
    if (uncertainty !== undefined)
      throw mismatch(`the key was not found, but ${uncertainty}`, poll);
    this.#hasConfirmedAbsence = true;
  }

  /** Returns the cluster of each endpoint that replies within a second. */
  async clusters(): Promise<readonly EndpointCluster[]> {
    const { options, connect } = this.#parts;
    const found = await Promise.all(
      options.endpoints.map(async (endpoint) => {
        const view = await describe(connect(endpoint), LIMITS.silentNodeProbeMs);
        const address = formatAddress(endpoint);
        return view === undefined
          ? []
          : [{ address, clusterId: view.clusterId, cluster: view.cluster }];
      }),
    );
    return found.flat();
  }

  #isStale(freshMs: number): boolean {
    const poll = this.#poll;
    if (poll === undefined) return true;
    if (this.#deciding !== undefined) return false;
    if (!this.isSettled && poll.votes().length === 0) return true;
    return this.#parts.options.clock.monotonicMs() - poll.beganMs >= freshMs;
  }

  /** Returns the last poll, or starts another if it is stale. */
  #freshPoll(freshMs: number): EndpointPoll {
    if (this.#poll !== undefined && !this.#isStale(freshMs)) return this.#poll;
    const { options, connect } = this.#parts;
    const connections = [...new Set(options.endpoints.map(connect))].slice(0, POLLED_MAX);
    const poll = new EndpointPoll(options.clock, connections, (vote) => {
      if (vote !== undefined) this.#recordCluster(vote.address, vote.clusterId);
      // A reply that arrives after the decision can still overturn it.
      if (poll === this.#poll && this.#deciding === undefined) this.#evaluate(poll);
    });
    this.#poll = poll;
    this.#deciding = this.#decide(poll).finally(() => {
      this.#deciding = undefined;
      this.#evaluate(poll);
    });
    return poll;
  }

  async #decide(poll: EndpointPoll): Promise<void> {
    await poll.settled({ graceMs: GRACE_MS, tieMs: 0 });
    const leader = majorityOf(poll.votes())?.clusterId;
    if (leader !== undefined && (this.#clusterId ?? leader) !== leader) await this.#follow(leader);
  }

  /** Waits for the decision or the signal, and resolves to false if the timeout comes first. */
  #within(
    poll: EndpointPoll,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const forget = signal && onAbort(signal, () => resolve(true));
      const expire = (): void => {
        // Do without the endpoints that cannot change the result.
        if (!poll.isUndecided()) this.#evaluate(poll);
        resolve(false);
      };
      // The poll ends by itself well within the default timeout.
      const { clock } = this.#parts.options;
      const timer = timeoutMs < LIMITS.clientTotalMs ? clock.after(timeoutMs, expire) : undefined;
      void this.#deciding
        ?.then(() => resolve(true), reject)
        .finally(() => {
          timer?.cancel();
          forget?.();
        });
    });
  }

  /** Pins the cluster of the majority if none is pinned yet, and reports other clusters. */
  #evaluate(poll: EndpointPoll): void {
    const votes = poll.votes();
    if (this.#uncertainty(poll) !== undefined) this.#hasConfirmedAbsence = false;
    if (!this.#hasChoice || votes.length === 0) return;
    const why = this.#refusalReason(poll);
    this.#refusal = why === undefined ? undefined : mismatch(why, poll);
    if (why !== undefined) return;
    this.#clusterId ??= (majorityOf(votes) ?? votes[0])?.clusterId;
    const missing = poll.missing();
    this.#isProvisional = missing.length > votes.length && newCluster(poll) !== undefined;
    const rank = (endpoint: Endpoint): number =>
      this.isForeign(endpoint) ? 2 : Number(missing.includes(formatAddress(endpoint)));
    this.#endpoints = this.#parts.options.endpoints.toSorted((a, b) => rank(a) - rank(b));
    this.#warn(poll);
  }

  /** Returns why no call may be made, if the poll gives a reason. */
  #refusalReason(poll: EndpointPoll): string | undefined {
    if (this.#parts.options.clusterChoice === 'majority-or-first') return undefined;
    const votes = poll.votes();
    const leader = majorityOf(votes);
    if (this.#clusterId !== undefined) {
      // A client that met a new cluster first must stop using it once the original one is back.
      const isOutvoted = leader?.opened === true && leader.clusterId !== this.#clusterId;
      if (!isOutvoted || !votes.some(({ clusterId }) => clusterId === this.#clusterId))
        return undefined;
      return `${differentClusters(poll)}; this client uses ${this.#clusterId}, which is outvoted`;
    }
    if (leader === undefined) return differentClusters(poll);
    return poll.silent() > votes.length ? newCluster(poll) : undefined;
  }

  /** Returns why a missing key might be in another cluster, if the poll gives a reason. */
  #uncertainty(poll: EndpointPoll): string | undefined {
    const votes = poll.votes();
    const ownId = this.#clusterId ?? votes[0]?.clusterId;
    if (votes.every(({ clusterId }) => clusterId === ownId))
      return poll.missing().length > votes.length ? newCluster(poll) : undefined;
    const isOwn = this.#clusterId !== undefined && majorityOf(votes)?.clusterId === ownId;
    return isOwn ? undefined : differentClusters(poll);
  }

  /** Warns once for each set of other clusters. */
  #warn(poll: EndpointPoll): void {
    const ids = [...new Set(poll.votes().map(({ clusterId }) => clusterId))];
    const others = ids.filter((id) => id !== this.#clusterId).join();
    if (ids.length < 2 || others === this.#warned) return;
    this.#warned = others;
    const warning = mismatch(`${differentClusters(poll)}; using ${this.#clusterId}`, poll);
    reportWarning(this.#parts.options, warning);
  }

  #recordCluster(address: string, clusterId: string): void {
    if (this.#seen.size >= SEEN_MAX) this.#seen.clear();
    this.#seen.set(address, clusterId);
  }

  async #follow(clusterId: string): Promise<void> {
    const nowMs = this.#parts.options.clock.monotonicMs();
    if (this.#isFixed || nowMs - this.#movedMs < RETRY_MS) return;
    this.#movedMs = nowMs;
    const nodeIds = new Set<string>();
    for (const connection of this.#parts.known()) {
      const view = await describe(connection, LIMITS.silentNodeProbeMs);
      if (view?.clusterId !== clusterId) return;
      nodeIds.add(view.nodeId);
    }
    if (nodeIds.size > 1 || !this.#parts.hasOperated()) this.#clusterId = clusterId;
  }
}

function differentClusters(poll: EndpointPoll): string {
  return `the endpoints belong to different clusters: ${clustersText(poll.votes())}`;
}

/** Describes a poll in which only a new cluster replied. Returns undefined for any other. */
function newCluster(poll: EndpointPoll): string | undefined {
  const votes = poll.votes();
  if (votes.length === 0 || !votes.every((vote) => isNew(vote, poll.addresses.length)))
    return undefined;
  const responded = votes.map(({ address }) => address).join(' and ');
  return `only ${responded} responded, from a new cluster without data (${votes[0]?.clusterId}); ${poll.missing().join(' and ')} may belong to another: start them, or leave them out`;
}

function mismatch(message: string, { addresses }: EndpointPoll): KvError {
  return new KvError('KV_CLUSTER_MISMATCH', message, {
    hints: [`kv status -e ${addresses.join(',')}`],
  });
}

/** Gives each caller an error with its own stack. */
function copyOf({ code, message, hints }: KvError): KvError {
  return new KvError(code, message, { hints });
}
