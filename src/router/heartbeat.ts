import { mergeErrors } from '../client/cluster/merge-errors.js';
import type { Dispatcher } from '../client/operations/dispatcher.js';
import type { ClientConnection, Endpoint } from '../client/transport.js';
import { expected, KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { clustersText, type EndpointCluster } from '../core/views/describe-views.js';
import type { RouterReport, RouterReported } from '../core/views/router-views.js';
import type { Clock } from '../env/clock.js';
import { pause } from '../env/pause.js';
import type { TaskGroup } from '../env/task-group.js';
import { formatAddress } from '../stdx/address.js';
import { utf8Encode } from '../stdx/bytes.js';
import { murmur3_x86_32 } from '../stdx/murmur3.js';
import { ROUTER_LIMITS } from './router-limits.js';

export interface HeartbeatParts {
  readonly clock: Clock;
  readonly tasks: TaskGroup;
  readonly dispatcher: Dispatcher;
  readonly endpoints: readonly Endpoint[];
  /** The only cluster to serve. By default it is the one that all endpoints belong to. */
  readonly clusterId: string | undefined;
  /** Without a report, a heartbeat only asks for the cluster's description. */
  readonly report: () => RouterReport | undefined;
  /** Called after each heartbeat. */
  readonly ended: (result: RouterReported | KvError) => void;
}

/** Finds a router's cluster and its ring, and then calls one node every second. */
export class Heartbeat {
  readonly #parts: HeartbeatParts;
  #waking = new AbortController();
  #hasReported = false;
  #clusterId: string | undefined;
  #dials = 0;

  constructor(parts: HeartbeatParts) {
    this.#parts = parts;
  }

  start(): void {
    const { tasks } = this.#parts;
    tasks.onStop(() => this.wake());
    tasks.spawn('heartbeat', () => this.#run());
  }

  async #run(): Promise<void> {
    const { clock, tasks, ended } = this.#parts;
    while (!tasks.isStopping()) {
      const { signal } = (this.#waking = new AbortController());
      const result = await this.#beat().catch(expected);
      if (tasks.isStopping()) return;
      if (result instanceof KvError) this.#dialOthers();
      ended(result instanceof KvError ? (mismatchIn(result) ?? result) : result);
      const { heartbeatMs, unreadyHeartbeatMs } = ROUTER_LIMITS;
      await pause(clock, result instanceof KvError ? unreadyHeartbeatMs : heartbeatMs, signal);
    }
  }

  /** Skips the pause before the next heartbeat. */
  wake(): void {
    this.#waking.abort();
  }

  async #beat(): Promise<RouterReported> {
    const { nodes, pin, ring } = this.#parts.dispatcher;
    const report = this.#parts.report();
    if (report !== undefined && !this.#hasReported) this.#preferNodeFor(report);
    this.#clusterId ??= await this.#chooseCluster();
    const reply = await nodes.callEachOnce(
      async (node, ms) => await pin.admitReply(node.endpoint, await send(node, report, ms)),
      ROUTER_LIMITS.silenceMs / 2,
      ROUTER_LIMITS.heartbeatMs,
    );
    if (ring.map === undefined) await ring.known(LIMITS.clientTotalMs);
    else if (reply.epoch > ring.map.epoch) ring.renew();
    else ring.keepFresh();
    return reply;
  }

  /** Spreads routers over the nodes. A router stays with its node until that one fails. */
  #preferNodeFor({ routerId }: RouterReport): void {
    const { ring, ranking, context } = this.#parts.dispatcher;
    const near = ring.map?.nodes.filter(({ alive, dc }) => alive && dc === ring.dc) ?? [];
    const node = near[murmur3_x86_32(utf8Encode(routerId), 0) % Math.max(1, near.length)];
    if (node !== undefined) ranking.recordReply(context.sources.connections.to(node.endpoint));
    this.#hasReported = true;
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

function send(
  node: ClientConnection,
  report: RouterReport | undefined,
  timeoutMs: number,
): Promise<RouterReported> {
  return report === undefined ? node.describe(timeoutMs) : node.reportRouter(report, timeoutMs);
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
