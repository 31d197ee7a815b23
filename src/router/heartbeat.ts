import type { Dispatcher } from '../client/dispatcher.js';
import { mergeErrors } from '../client/merge-errors.js';
import type { NodeRequest } from '../client/node-calls.js';
import type { Endpoint } from '../client/transport.js';
import { expected, KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { clustersText, type EndpointCluster } from '../core/views/describe-views.js';
import type { Clock } from '../env/clock.js';
import { pause } from '../env/pause.js';
import { formatAddress } from '../stdx/address.js';
import { ROUTER_LIMITS } from './router-limits.js';

/** What a node answers to a heartbeat. */
export interface HeartbeatReply {
  readonly clusterId: string;
  readonly epoch: number;
}

export interface HeartbeatParts {
  readonly clock: Clock;
  readonly dispatcher: Dispatcher;
  readonly endpoints: readonly Endpoint[];
  /** The only cluster to serve. By default it is the one that all endpoints belong to. */
  readonly clusterId: string | undefined;
  readonly send: NodeRequest<HeartbeatReply>;
  /** Called after each heartbeat. */
  readonly ended: (result: HeartbeatReply | KvError) => void;
}

/** Finds a router's cluster and its ring, and then calls one node every second. */
export class Heartbeat {
  readonly #parts: HeartbeatParts;
  readonly #stopping = new AbortController();
  #clusterId: string | undefined;
  #dials = 0;

  constructor(parts: HeartbeatParts) {
    this.#parts = parts;
  }

  /** Resolves after `stop`. */
  async run(): Promise<void> {
    const { clock, ended } = this.#parts;
    const { signal } = this.#stopping;
    for (;;) {
      const result = await this.#beat().catch(expected);
      if (this.#isStopped()) return;
      if (result instanceof KvError) this.#dialOthers();
      ended(result instanceof KvError ? (mismatchIn(result) ?? result) : result);
      const { heartbeatMs, unreadyHeartbeatMs } = ROUTER_LIMITS;
      await pause(clock, result instanceof KvError ? unreadyHeartbeatMs : heartbeatMs, signal);
      if (this.#isStopped()) return;
    }
  }

  stop(): void {
    this.#stopping.abort();
  }

  #isStopped(): boolean {
    return this.#stopping.signal.aborted;
  }

  async #beat(): Promise<HeartbeatReply> {
    const { dispatcher, send } = this.#parts;
    const { nodes, pin, ring } = dispatcher;
    this.#clusterId ??= await this.#chooseCluster();
    const reply = await nodes.callEachOnce(
      async (node, ms) => await pin.admitReply(node.endpoint, await send(node, ms)),
      ROUTER_LIMITS.silenceMs / 2,
      ROUTER_LIMITS.heartbeatMs,
    );
    if (ring.map === undefined) await ring.known(LIMITS.clientTotalMs);
    else if (reply.epoch > ring.map.epoch) ring.renew();
    else ring.keepFresh();
    return reply;
  }

  /** A heartbeat has time for few silent nodes. A node that accepts a connection is tried first. */
  #dialOthers(): void {
    const { ring, context } = this.#parts.dispatcher;
    const nodes = ring.map?.nodes ?? [];
    for (let i = 0; i < Math.min(nodes.length, LIMITS.clientDials); i++)
      context.sources.connections.to(nodes[this.#dials++ % nodes.length]!.endpoint).connect?.();
  }

  /** @throws KvError if no endpoint replies, or their clusters leave a doubt */
  async #chooseCluster(): Promise<string> {
    const { dispatcher, endpoints, clusterId: wanted } = this.#parts;
    const replies = await Promise.all(endpoints.map((one) => this.#clusterAt(one).catch(expected)));
    const found = replies.flatMap((reply) => (reply instanceof KvError ? [] : reply));
    const [first] = found;
    if (first === undefined) throw mergeErrors(replies.filter((one) => one instanceof KvError));
    const clusterId = wanted ?? first.clusterId;
    const own = found.filter((one) => one.clusterId === clusterId);
    if (own.length === 0)
      throw mismatch(
        `this router is for cluster ${clusterId}, but its nodes belong to another`,
        found,
      );
    if (wanted === undefined && own.length < found.length)
      throw mismatch('the nodes in --join belong to different clusters', found);
    dispatcher.pin.fix(clusterId);
    return clusterId;
  }

  async #clusterAt(endpoint: Endpoint): Promise<EndpointCluster> {
    const connection = this.#parts.dispatcher.context.sources.connections.to(endpoint);
    const { clusterId, cluster, routerDc } = await connection.describe(LIMITS.requestMs);
    const address = formatAddress(endpoint);
    if (routerDc === undefined) return { address, clusterId, cluster };
    throw new KvError(
      'KV_NOT_A_KV_NODE',
      `${address} is a router; give --join the address of a node`,
    );
  }
}

function mismatch(what: string, found: readonly EndpointCluster[]): KvError {
  return new KvError('KV_CLUSTER_MISMATCH', `${what}: ${clustersText(found)}`);
}

/** Finds the refusal of another cluster among the causes of an error. */
function mismatchIn(error: unknown): KvError | undefined {
  if (Array.isArray(error)) return error.map(mismatchIn).find((one) => one !== undefined);
  if (!(error instanceof KvError)) return undefined;
  return error.code === 'KV_CLUSTER_MISMATCH' ? error : mismatchIn(error.cause);
}
