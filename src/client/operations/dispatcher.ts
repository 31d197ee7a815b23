import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  transactionMs,
  errorForCaller,
  isWrite,
  type ClientRequest,
  type ClientResult,
} from '../../core/operations.js';
import { RetryBudget } from '../../core/retry/retry-budget.js';
import type { Patience } from '../../core/retry/retry-schedule.js';
import { VersionIssuer } from '../../core/version/version-issuer.js';
import type { Version } from '../../core/version/version.js';
import { OperationWindow, type SendWindow } from '../../env/operation-window.js';
import { formatAddress } from '../../stdx/address.js';
import { ClusterPin } from '../cluster/cluster-pin.js';
import { Connections } from '../cluster/connections.js';
import { NodeCalls } from '../cluster/node-calls.js';
import { NodeRanking } from '../cluster/node-ranking.js';
import { OwnRack, type RackStats } from '../cluster/own-rack.js';
import { RingCopy, type NodeRingView } from '../cluster/ring-copy.js';
import type { PageSource } from '../cluster/scan-failover.js';
import { DirectQuorums, type DirectStats } from '../direct/direct-quorums.js';
import { HotReads } from '../hot/hot-reads.js';
import { HotWrites } from '../hot/hot-writes.js';
import { ReadCache, type CacheStats } from '../hot/read-cache.js';
import { noTimeLeft, requestRefusal } from '../input/requests.js';
import { reportWarning, type ClientOptions, type ReadOptions } from '../options.js';
import {
  allRoutes,
  ANYWHERE,
  connectedRoute,
  type RouteSources,
} from '../policies/route-policy.js';
import type { ClientConnection } from '../transport.js';
import { addResultTexts } from '../versions.js';
import { LimitGates } from './limit-gates.js';
import { isOfBulkCall } from './many-keys.js';
import { clientClosed, OpenCalls } from './open-calls.js';
import type { OperationCall, OperationContext, OperationStats } from './operation-context.js';
import { runOperation } from './operation.js';
import { RetryLoop } from './retry-loop.js';
import { StallDetector } from './stall-detector.js';
import { TurnWaiters } from './turn-waiters.js';

/** A client's counters. */
export interface ClientStats extends OperationStats, CacheStats, DirectStats, RackStats {
  /** Reads of hot keys that shared the request of another read. */
  readonly sharedReads: number;
}

/** A class, for the same reason as its request: see `key-requests.ts`. */
class Call implements OperationCall {
  readonly request: ClientRequest;
  readonly timeoutMs: number;
  readonly start: number;
  readonly signal: AbortSignal | undefined;
  readonly isBulk: boolean | undefined;

  constructor({ request, timeoutMs, start, signal, isBulk }: OperationCall) {
    this.request = request;
    this.timeoutMs = timeoutMs;
    this.start = start;
    this.signal = signal;
    this.isBulk = isBulk;
  }
}

/** Sends requests to one cluster. It holds the connections, a copy of the ring and the clock for versions. */
export class Dispatcher {
  readonly pin: ClusterPin;
  readonly ranking: NodeRanking;
  readonly nodes: NodeCalls;
  readonly context: OperationContext;
  readonly ring: RingCopy;
  readonly calls: OpenCalls;
  readonly cache: ReadCache;
  readonly timeoutMs: number;
  readonly #options: ClientOptions;
  readonly #connections: Connections;
  readonly #hotReads: HotReads;
  readonly #hotWrites: HotWrites;
  readonly #turns: TurnWaiters;
  readonly #versions: VersionIssuer;
  #routers: readonly ClientConnection[] | undefined;
  #operations = 0;
  #epoch: number | undefined;

  /** A router passes its own window, which also makes its operations follow a router's rules. */
  constructor(options: ClientOptions, routerWindow?: SendWindow) {
    this.#options = options;
    this.timeoutMs = options.timeoutMs ?? LIMITS.clientTotalMs;
    const retryLoop = new RetryLoop(options);
    const shut = (): void => {
      retryLoop.close();
      this.#hotReads.close();
      this.context.window.close(clientClosed());
      this.context.gates?.close();
      this.context.stalls.close();
      this.#connections.close();
      this.cache.clear();
    };
    this.calls = new OpenCalls({ clock: options.clock, timeoutMs: this.timeoutMs, shut });
    this.pin = new ClusterPin({
      options,
      connect: (endpoint) => this.#connections.to(endpoint),
      known: () => (this.calls.isClosed ? [] : allRoutes(ANYWHERE, this.context.sources)),
      hasOperated: () => this.#operations > 0,
    });
    this.#connections = new Connections(options.transport, options.clock, this.pin);
    this.ranking = new NodeRanking(options.clock, this.#connections);
    this.nodes = new NodeCalls({
      retryLoop,
      pin: this.pin,
      ranking: this.ranking,
      clock: options.clock,
      connections: this.#connections,
      routes: () => allRoutes(ANYWHERE, this.context.sources),
      isClosed: () => this.calls.isClosed,
    });
    this.ring = this.#ringCopy(retryLoop);
    this.cache = new ReadCache({
      clock: options.clock,
      send: (call, done) => this.#sendUncached(call, done),
    });
    this.#versions = new VersionIssuer(options.random.bytes(8));
    this.context = this.#contextOf(retryLoop, routerWindow);
    this.#hotReads = new HotReads(this.context);
    this.#hotWrites = new HotWrites(this.context);
    this.#turns = new TurnWaiters(
      options.clock,
      retryLoop,
      (call) => new Promise((done) => this.send(call, done)),
    );
  }

  /** Runs one operation. @throws KvError */
  run(request: ClientRequest, options: ReadOptions): Promise<ClientResult> {
    const tracer = this.#options.transport.operationTracer;
    if (tracer?.isActive() !== true) return this.#run(request, options);
    const { kind: operation, namespace, key, level } = request;
    const run = (): Promise<ClientResult> => this.#run(request, options);
    return tracer.trace({ operation, namespace, key, level }, run);
  }

  async #run(request: ClientRequest, options: ReadOptions): Promise<ClientResult> {
    this.calls.beginRequest();
    try {
      const refusal = requestRefusal(request, this.#options.clock);
      if (refusal !== undefined) throw refusal;
      if ((options.timeoutMs ?? this.timeoutMs) <= 0)
        throw noTimeLeft(isWrite(request) ? 'KV_WRITE_TIMEOUT' : 'KV_READ_TIMEOUT');
      const { clock } = this.#options;
      let timeoutMs = options.timeoutMs ?? this.timeoutMs + transactionMs(request);
      const start = this.#operations++;
      const needsRing = this.ring.prepareFor(request.level);
      if (!this.pin.isSettled) timeoutMs = await this.pin.choose(timeoutMs, options);
      if (needsRing) {
        const beganMs = clock.monotonicMs();
        await this.ring.known(timeoutMs);
        timeoutMs -= clock.monotonicMs() - beganMs;
      }
      const { rack } = this.context;
      if (rack?.isStarted === false) await rack.start(request);
      const call = new Call({
        request,
        timeoutMs,
        start,
        signal: options.signal,
        isBulk: isOfBulkCall(options),
      });
      const end = await this.#turns.send(call);
      addResultTexts(end);
      if (!(end instanceof KvError)) return end;
      // The error was created in the reply handler. Recapture its stack so that it shows the caller.
      Error.captureStackTrace(end);
      throw errorForCaller(request, end);
    } finally {
      this.calls.endRequest();
    }
  }

  /** Runs a validated operation. Calls `done` exactly once. */
  send(call: OperationCall, done: (result: ClientResult | KvError) => void): void {
    this.cache.send(call, done);
  }

  /** Returns the parts that a scan uses. */
  pageSource(): PageSource {
    const { ring, pin, ranking, cache } = this;
    const { sources, rack, observe, retryLoop, gates } = this.context;
    const parts = { sources, rack, observe, retryLoop, ring, pin, ranking, cache };
    return {
      options: this.#options,
      waitsForLimits: gates !== undefined,
      isClosed: () => this.calls.isClosed,
      ...parts,
    };
  }

  stats(): ClientStats {
    const { indirect, ...direct } = this.context.direct?.stats() ?? {};
    const counters = {
      ...this.context.stats,
      ...this.cache.stats(),
      ...direct,
      ...this.context.rack?.stats(),
      sharedReads: this.#hotReads.shared,
    };
    return indirect === undefined ? counters : withUnlisted(counters, indirect);
  }

  #sendUncached(call: OperationCall, done: (result: ClientResult | KvError) => void): void {
    const observed = (result: ClientResult | KvError): void => {
      // Order this client's next write after every version it has read or written.
      this.#observe(result);
      done(result);
    };
    const { request } = call;
    if (request.kind === 'get' || request.kind === 'exists')
      this.#hotReads.send(request, call, observed);
    else if (request.kind === 'put' || request.kind === 'delete')
      this.#hotWrites.send(call, observed);
    else runOperation(this.context, call, observed);
  }

  #observe(result: ClientResult | KvError): void {
    const version =
      result instanceof KvError ? result.condition?.version : highestVersionIn(result);
    if (version !== undefined) this.#versions.observe(version);
    if (result instanceof KvError || result.kind !== 'read' || result.snapshot === undefined)
      return;
    for (const entry of result.snapshot.entries)
      if (entry.version !== undefined) this.#versions.observe(entry.version);
  }

  #contextOf(retryLoop: RetryLoop, routerWindow: SendWindow | undefined): OperationContext {
    const options = this.#options;
    const { clock } = options;
    const rack = this.#ownRack();
    const sources = this.#sources(rack);
    const isDirect = options.direct !== false && options.routing !== 'any';
    const refresh = (): void => {
      if (options.routing !== 'any') this.ring.renew();
    };
    return {
      clock,
      random: options.random,
      budget: new RetryBudget(),
      hedgeBudget: options.hedge === false ? undefined : new RetryBudget(LIMITS.clientHedgeBurst),
      stalls: new StallDetector(clock, this.#connections),
      stats: { hedges: 0, hedgesWon: 0, rateLimited: 0 },
      window: routerWindow ?? new OperationWindow(clock),
      patience: routerWindow ? 'relay' : patienceOf(options),
      modeOf: (namespace) => this.ring.map?.modeOf(namespace),
      waiting: { bytes: 0 },
      gates: routerWindow === undefined ? new LimitGates(clock) : undefined,
      retryLoop,
      sources,
      rack,
      refresh,
      direct: isDirect ? new DirectQuorums({ clock, sources, refresh }, this.calls) : undefined,
      observe: (version) => this.#versions.observe(version),
      issue: () => this.#versions.issue(clock.wallMs()),
      isClosed: () => this.calls.isClosed,
    };
  }

  #ringCopy(retryLoop: RetryLoop): RingCopy {
    const { clock, dc, rack, routing, endpoints } = this.#options;
    return new RingCopy({
      clock,
      dc,
      rack,
      routesByToken: routing !== 'any',
      endpoints: endpoints.length,
      retryLoop,
      fetch: () => this.#fetchRing(),
      connections: () => allRoutes(ANYWHERE, this.context.sources),
      taken: (map) => {
        const { nodes, epoch, isFromRouter } = map;
        if (this.calls.isClosed) return;
        this.context.rack?.learn(map);
        // A namespace may be gone, or a caller may have lost a role.
        if (epoch !== (this.#epoch ?? epoch)) this.cache.clear();
        this.#epoch = epoch;
        this.#routers = isFromRouter ? this.#connections.atLeastTwo(endpoints) : undefined;
        this.nodes.learn(
          nodes.map(({ nodeId, endpoint }) => ({ nodeId, address: formatAddress(endpoint) })),
        );
        this.#connections.retain([...nodes.map((node) => node.endpoint), ...endpoints]);
      },
    });
  }

  /** Asks a random node first, so that the configured endpoints do not serve every client. */
  #fetchRing(): Promise<NodeRingView> {
    const fetch = async (by: ClientConnection, ms: number): Promise<NodeRingView> => ({
      by,
      view: await this.pin.admitReply(by.endpoint, await by.describe(ms)),
    });
    const fromAny = (): Promise<NodeRingView> => this.nodes.callEachOnce(fetch, this.timeoutMs);
    const { sources, random } = this.context;
    const node = connectedRoute(sources, random);
    return node === undefined ? fromAny() : fetch(node, LIMITS.silentNodeProbeMs).catch(fromAny);
  }

  /** Uses getters, because the ring can change between uses. */
  #sources(rack: OwnRack | undefined): RouteSources {
    const { routing } = this.#options;
    const ring = this.ring;
    const pin = this.pin;
    const routers = (): RouteSources['routers'] => this.#routers;
    return {
      get endpoints() {
        return pin.endpoints;
      },
      get map() {
        return routing === 'any' ? undefined : ring.map;
      },
      get routers() {
        return routers();
      },
      connections: this.#connections,
      get dc() {
        return ring.dc;
      },
      rack,
      isNear: (connection) => ring.isNear(connection),
      staysLocal: (place) => ring.staysLocal(place),
    };
  }

  /** An empty name counts as unset, like an empty variable. */
  #ownRack(): OwnRack | undefined {
    const { rack: name = '', routing, clock, random } = this.#options;
    if (name === '' || routing === 'any') return undefined;
    return new OwnRack({
      name,
      clock,
      turn: random.nextU32(),
      ring: this.ring,
      connections: this.#connections,
      warn: (warning) => reportWarning(this.#options, warning),
      isClosed: () => this.calls.isClosed,
    });
  }
}

/** Programs export each entry of the counters as a number, so `indirect` is not enumerable. */
function withUnlisted(counters: ClientStats, indirect: DirectStats['indirect']): ClientStats {
  return Object.defineProperties(counters, {
    indirect: { value: indirect, writable: true, configurable: true },
    toJSON: { value: () => ({ ...counters, indirect }), writable: true, configurable: true },
  });
}

function patienceOf({ failFast }: ClientOptions): Patience {
  return failFast === true ? 'quick' : 'patient';
}

function highestVersionIn(result: ClientResult): Version | undefined {
  return (result.kind === 'written' ? result.overwrittenBy : undefined) ?? result.version;
}
