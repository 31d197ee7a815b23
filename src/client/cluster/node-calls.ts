import type { AdminCalls } from '../../core/admin-calls.js';
import { expected, type KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { WatchTick } from '../../core/views/event-views.js';
import type { Clock } from '../../env/clock.js';
import { formatAddress } from '../../stdx/address.js';
import type { RetryLoop } from '../operations/retry-loop.js';
import { NotForwarded, type ClientConnection, type Endpoint } from '../transport.js';
import type { ClusterPin } from './cluster-pin.js';
import type { Connections } from './connections.js';
import { failOver } from './fail-over.js';
import { isRefusal, mergeErrors } from './merge-errors.js';
import type { NodeRanking } from './node-ranking.js';

/** A cluster node and its advertised client address. */
export interface NodeEndpoint extends Endpoint {
  /** Node name or id. */
  readonly node: string;
}

/** Dependencies of NodeCalls. */
export interface NodeCallsParts {
  readonly clock: Clock;
  readonly connections: Connections;
  readonly ranking: NodeRanking;
  readonly pin: ClusterPin;
  readonly retryLoop: RetryLoop;
  readonly isClosed: () => boolean;
  /** Connections that can forward a request, best first. */
  readonly routes: () => readonly ClientConnection[];
}

/** A route to a node, either direct or through a forwarding node. */
interface NodeRoute {
  readonly connection: ClientConnection;
  readonly calls: AdminCalls;
}

/** A watch that has produced its first result. */
interface OpenWatch {
  readonly first: IteratorResult<WatchTick, unknown>;
  readonly ticks: AsyncIterator<WatchTick, unknown>;
}

/**
 * Fraction of the remaining time given to a forwarded call. The rest is reserved for another route.
 */
const FORWARD_SHARE = 0.8;
const ATTEMPT_MS = LIMITS.requestMs + LIMITS.dialMs;

/** An admin request to whichever node is tried. */
export type NodeRequest<T> = (node: ClientConnection, timeoutMs: number) => Promise<T>;

/**
 * Calls specific nodes through any reachable node, because the client may not be able to reach
 * their advertised addresses. Dials the target directly if its name is unknown or no node can
 * forward to it.
 */
export class NodeCalls {
  readonly #parts: NodeCallsParts;
  /** Node ids by advertised client address. */
  #idByAddress: ReadonlyMap<string, string> = new Map();

  constructor(parts: NodeCallsParts) {
    this.#parts = parts;
  }

  /** Replaces the known nodes and their advertised client addresses. */
  learn(nodes: readonly { readonly address: string; readonly nodeId: string }[]): void {
    const known = new Map<string, string>();
    const shared = new Set<string>();
    for (const { address, nodeId } of nodes) {
      if (known.has(address)) shared.add(address);
      known.set(address, nodeId);
    }
    // An address that several nodes advertise is ambiguous, so it must be dialled directly.
    for (const address of shared) known.delete(address);
    this.#idByAddress = known;
  }

  /** Resolves once an endpoint replies. Asks all at once, so that a dead one delays nothing. */
  async reachAny(endpoints: readonly Endpoint[], timeoutMs: number): Promise<void> {
    const describe = (endpoint: Endpoint, leftMs: number): Promise<unknown> =>
      this.#callOnce(endpoint, (node, ms) => node.describe(ms), {
        leftMs,
        tried: new TriedRoutes(this.#parts.ranking),
      });
    await this.#parts.retryLoop.repeat(async (leftMs) => {
      try {
        await Promise.any(endpoints.map((endpoint) => describe(endpoint, leftMs)));
      } catch (error) {
        if (!(error instanceof AggregateError)) throw error;
        const errors = error.errors.map(expected);
        throw errors.find(isRefusal) ?? mergeErrors(errors);
      }
    }, timeoutMs);
  }

  /** Tries the nodes of the client's cluster in turn until one replies. @throws KvError */
  callAny<T>(query: NodeRequest<T>, timeoutMs: number): Promise<T> {
    return this.#parts.retryLoop.repeat(
      (leftMs, round) => this.callEachOnce(query, leftMs, ATTEMPT_MS * 2 ** round),
      timeoutMs,
    );
  }

  /** Like `callAny`, but tries each node once. While there are others, one gets `attemptMs`. */
  async callEachOnce<T>(
    query: NodeRequest<T>,
    timeoutMs: number,
    attemptMs = ATTEMPT_MS,
  ): Promise<T> {
    const { clock, ranking, pin, isClosed } = this.#parts;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    if (!pin.isCurrent) await pin.choose(timeoutMs);
    const leftMs = (): number => deadlineMs - clock.monotonicMs();
    const nodes = ranking.of(this.#parts.routes());
    const attempt = (node: ClientConnection): Promise<T> =>
      ranking.track(node, async () => {
        const ms = nodes.length > 1 ? Math.min(leftMs(), attemptMs) : leftMs();
        if (pin.isForeign(node.endpoint)) await pin.verify(node, ms);
        return await query(node, ms);
      });
    return await failOver(nodes, attempt, { isOver: () => leftMs() <= 0 || isClosed() });
  }

  /** Sends a request to one node. @throws KvError */
  async call<T>(
    target: Endpoint | NodeEndpoint,
    query: (node: AdminCalls, timeoutMs: number) => Promise<T>,
    timeoutMs: number,
  ): Promise<T> {
    const { ranking, retryLoop } = this.#parts;
    let tried = new TriedRoutes(ranking);
    const round = (leftMs: number): Promise<T> => {
      tried = new TriedRoutes(ranking);
      return this.#callOnce(target, query, { leftMs, tried });
    };
    return await retryLoop.repeat(round, timeoutMs, () => tried.isReportedDown);
  }

  async #callOnce<T>(
    target: Endpoint | NodeEndpoint,
    query: (node: AdminCalls, timeoutMs: number) => Promise<T>,
    { leftMs: timeoutMs, tried }: { readonly leftMs: number; readonly tried: TriedRoutes },
  ): Promise<T> {
    const { clock, ranking, pin } = this.#parts;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    if ('node' in target && !pin.isSettled) await pin.choose(timeoutMs);
    const attempt = async ({ connection, calls }: NodeRoute): Promise<T> => {
      const leftMs = deadlineMs - clock.monotonicMs();
      const isDirect = calls === connection;
      ranking.recordSent(connection);
      if (isDirect && 'node' in target) await pin.verify(connection, leftMs);
      const response = await query(calls, isDirect ? leftMs : leftMs * FORWARD_SHARE);
      ranking.recordReply(connection);
      return response;
    };
    const isOver = (): boolean => clock.monotonicMs() >= deadlineMs;
    return await tried.each(this.#routesTo(target, tried), attempt, isOver);
  }

  /**
   * Streams ticks from one node until `signal` aborts.
   * @throws KvError if the node is or becomes unreachable
   */
  async *watch(
    target: Endpoint | NodeEndpoint,
    options: { readonly intervalMs: number; readonly timeoutMs: number },
    signal: AbortSignal,
  ): AsyncGenerator<WatchTick, void, undefined> {
    const { ranking, retryLoop } = this.#parts;
    let tried = new TriedRoutes(ranking);
    const round = (): Promise<OpenWatch> => {
      tried = new TriedRoutes(ranking);
      return this.#openWatch(target, (calls) => calls.watch(options, signal), tried);
    };
    // The commands that watch move on to another endpoint themselves.
    const isFinal = (): boolean => retryLoop.failsFast || tried.isReportedDown || signal.aborted;
    const opened = await retryLoop
      .repeat(round, options.timeoutMs, isFinal)
      .catch((error: unknown) => {
        if (!signal.aborted) throw error;
      });
    if (opened === undefined) return;
    // After the first tick the caller has seen part of the stream, so it decides whether to restart.
    const { first, ticks } = opened;
    try {
      for (let next = first; next.done !== true; next = await ticks.next()) yield next.value;
    } finally {
      await ticks.return?.();
    }
  }

  async #openWatch(
    target: Endpoint | NodeEndpoint,
    open: (calls: AdminCalls) => AsyncIterable<WatchTick>,
    tried: TriedRoutes,
  ): Promise<OpenWatch> {
    const { ranking, pin } = this.#parts;
    return await tried.each(this.#routesTo(target, tried), async (route): Promise<OpenWatch> => {
      ranking.recordSent(route.connection);
      const ticks = open(route.calls)[Symbol.asyncIterator]();
      try {
        const first = await ticks.next();
        if (first.done === true) return { first, ticks };
        if ('node' in target) await pin.admitReply(route.connection.endpoint, first.value.status);
        ranking.recordReply(route.connection);
        return { first, ticks };
      } catch (error) {
        await ticks.return?.();
        throw error;
      }
    });
  }

  /**
   * Yields routes through responsive nodes, then the direct route, then routes through unresponsive
   * nodes.
   */
  *#routesTo(
    target: Endpoint | NodeEndpoint,
    tried: TriedRoutes,
  ): Generator<NodeRoute, void, undefined> {
    const { connections, ranking, pin, routes } = this.#parts;
    const node = this.#nameOf(target);
    const others = node === undefined ? [] : ranking.of(routes());
    const forwarding = others.flatMap((connection): NodeRoute | [] => {
      const calls =
        node === undefined || pin.isForeign(connection.endpoint)
          ? undefined
          : connection.through?.(node);
      return calls === undefined ? [] : { connection, calls };
    });
    const silent = forwarding.filter(({ connection }) => ranking.isSilent(connection));
    yield* forwarding.filter((route) => !silent.includes(route));
    const direct = connections.to(target);
    if (!tried.lost.has(direct)) yield { connection: direct, calls: direct };
    yield* silent;
  }

  /**
   * Returns undefined if the call should go direct: the node's name is unknown, or the target is a
   * plain address that is already connected.
   */
  #nameOf(target: Endpoint | NodeEndpoint): string | undefined {
    if ('node' in target) return target.node;
    const { connections } = this.#parts;
    const direct = connections.to(target);
    return connections.isReady(direct) ? undefined : this.#idByAddress.get(formatAddress(target));
  }
}

/** Tracks the failed routes to a node. */
class TriedRoutes {
  /**
   * A forwarding node's failure to reach the target. Preferred because it names the node, not just
   * an address.
   */
  #unreached: KvError | undefined;
  /** Connections that gave no reply. */
  readonly lost = new Set<ClientConnection>();
  readonly #ranking: NodeRanking;

  constructor(ranking: NodeRanking) {
    this.#ranking = ranking;
  }

  /** Whether another node has answered that it cannot reach the target. */
  get isReportedDown(): boolean {
    return this.#unreached !== undefined;
  }

  /** Tries the routes in order. @throws KvError */
  each<T>(
    routes: Iterable<NodeRoute>,
    attempt: (route: NodeRoute) => Promise<T>,
    isOver = (): boolean => false,
  ): Promise<T> {
    return failOver(routes, attempt, {
      isOver,
      movesOn: (error, route) => this.#failed(route, error),
      exhausted: (errors) => {
        throw this.#unreached ?? mergeErrors(errors);
      },
    });
  }

  /** Records a failure. Returns false if it came from the target, or the call may have run there. */
  #failed({ connection, calls }: NodeRoute, error: KvError): boolean {
    const hasReplied = error instanceof NotForwarded ? error.isHealthy : calls !== connection;
    if (hasReplied) {
      this.#ranking.recordReply(connection);
    } else {
      this.#ranking.failed(connection, error);
      this.lost.add(connection);
    }
    if (error instanceof NotForwarded) return true;
    if (error.code !== 'KV_UNREACHABLE') return false;
    if (hasReplied) this.#unreached ??= error;
    return true;
  }
}
