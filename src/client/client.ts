import type { AdminCalls } from '../core/admin-calls.js';
import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { ClientRequest, ClientResult } from '../core/operations.js';
import { keyRefusal, valueRefusal } from '../core/size-refusals.js';
import { Hlc } from '../core/version/hlc.js';
import { ttlRefusal } from '../core/version/time-to-live.js';
import type { Version } from '../core/version/version.js';
import type { DescribeView, EndpointCluster } from '../core/views/describe-views.js';
import type { EventView, WatchTick } from '../core/views/event-views.js';
import type { GossipView } from '../core/views/gossip-views.js';
import type { HintsAction, HintsDone } from '../core/views/hint-views.js';
import type { NamespacesView } from '../core/views/namespace-views.js';
import type { NodeDetailView } from '../core/views/node-views.js';
import type { RepairAnswer, RepairCall, RepairScope } from '../core/views/repair-views.js';
import type { OwnersQuery, OwnersView, RingView } from '../core/views/ring-views.js';
import type { StatusView } from '../core/views/status-views.js';
import type { Clock } from '../env/clock.js';
import type { Random } from '../env/random.js';
import { readU32be } from '../stdx/bytes.js';
import { AnswerOrder } from './answer-order.js';
import {
  bytesOf,
  checkOptions,
  FLAG,
  MILLISECONDS,
  NUMBER,
  TEXT,
  type BytesLike,
  type OptionChecks,
} from './arguments.js';
import { ClusterPin } from './cluster-pin.js';
import { addressOf, Connections } from './connections.js';
import { getResult, type GetResult } from './get-result.js';
import { entriesOf, keysOf, runMany } from './many-keys.js';
import { mergeErrors } from './merge-errors.js';
import { NodeCalls, type NodeEndpoint } from './node-calls.js';
import { OperationWindow } from './operation-window.js';
import { runOperation, type OperationContext } from './operation.js';
import {
  CLIENT_OPTIONS,
  ENDPOINT,
  HINTS_ACTION,
  OPERATION_OPTIONS,
  type ConsistencyLevel,
} from './options.js';
import { allRoutes, isLocal, type RouteSources, type Routing } from './policies/route-policy.js';
import { RetryBudget } from './retry-budget.js';
import { RingCopy } from './ring-copy.js';
import type { ClientTransport, Endpoint } from './transport.js';

// Programs whose own settings leave `lib` at an older one could not compile `Symbol.asyncDispose` below.
/// <reference lib="esnext.disposable" preserve="true" />

export interface ClientOptions {
  /** Nodes to begin with; the others are learned from them. */
  readonly endpoints: readonly Endpoint[];
  readonly transport: ClientTransport;
  readonly clock: Clock;
  readonly random: Random;
  /** Whole time of one operation, retries included, in ms. */
  readonly timeoutMs?: number | undefined;
  /** `token` keeps a copy of the ring; `any` suits a program that runs one operation. */
  readonly routing?: Routing | undefined;
  /** The data centre whose nodes are asked first, and alone at `local-` levels; without it that of the first endpoint that answers. */
  readonly dc?: string | undefined;
  /** Level of the operations that name none; without it the namespace's own. */
  readonly level?: ConsistencyLevel | undefined;
  /** Namespace of the operations that name none (default `default`). */
  readonly namespace?: string | undefined;
  /** Refuse options that do not exist, as clients of `connect()` do; by default they are ignored. */
  readonly strict?: boolean | undefined;
}

export interface ReadOptions {
  /** How many replicas must answer, for example `one`, `quorum` or `all`; without it as the client or the namespace says. */
  readonly level?: ConsistencyLevel | undefined;
  readonly namespace?: string | undefined;
  readonly trace?: boolean | undefined;
  /** Time limit of the operation, retries included, in ms, counted from when it is sent. */
  readonly timeoutMs?: number | undefined;
  /** Cancels the operation: it fails with KV_CANCELLED, and `outcome` says whether a write may have applied. */
  readonly signal?: AbortSignal | undefined;
}

export interface WriteOptions extends ReadOptions {
  /** Life of the value from now on; undefined keeps it for good. */
  readonly ttlMs?: number | undefined;
}

export type ReadResult = Extract<ClientResult, { readonly kind: 'read' }>;
export type WriteResult = Extract<ClientResult, { readonly kind: 'written' }>;

const ANYWHERE = { key: new Uint8Array(0), namespace: '', level: '' };

/**
 * A client of one cluster: routes each operation to a replica of its key, stamps it, again only while that is safe, and retries
 * what is safe to retry. Every failure is a KvError. Close it: its connections keep a process alive.
 */
export class KvClient {
  readonly #options: ClientOptions;
  readonly #pin: ClusterPin;
  readonly #connections: Connections;
  readonly #order: AnswerOrder;
  readonly #nodes: NodeCalls;
  readonly #context: OperationContext;
  readonly #hlc = new Hlc({ ms: 0, logical: 0 });
  readonly #writerHi: number;
  readonly #writerLo: number;
  readonly #ring: RingCopy;
  #operations = 0;
  #closed = false;

  constructor(options: ClientOptions) {
    checkOptions<ClientOptions>(options, CLIENT_OPTIONS, {
      ignoreUnknown: options.strict !== true,
      required: ['endpoints', 'transport', 'clock', 'random'],
    });
    this.#options = options;
    this.#pin = new ClusterPin({
      clock: options.clock,
      given: () => options.endpoints.map((endpoint) => this.#connections.to(endpoint)),
      known: () => (this.#closed ? [] : allRoutes(ANYWHERE, this.#context.sources)),
    });
    this.#connections = new Connections(options.transport, options.clock, (address, clusterId) =>
      this.#pin.admit(address, clusterId),
    );
    this.#order = new AnswerOrder(options.clock, this.#connections);
    this.#nodes = new NodeCalls({
      order: this.#order,
      clock: options.clock,
      connections: this.#connections,
      routes: () => allRoutes(ANYWHERE, this.#context.sources),
    });
    this.#ring = this.#ringCopy();
    const writer = options.random.bytes(8);
    this.#writerHi = readU32be(writer, 0);
    this.#writerLo = readU32be(writer, 4);
    this.#context = {
      clock: options.clock,
      random: options.random,
      budget: new RetryBudget(),
      window: new OperationWindow(options.clock),
      sources: this.#sources(),
      refresh: () => {
        if (options.routing !== 'any') this.#ring.renew();
      },
      observe: (version) => {
        this.#hlc.observe(version);
      },
      issue: () => this.#issue(),
      isClosed: () => this.#closed,
    };
  }

  /**
   * Reads a key. The answer has `text()`, `json()` and `bytes()`, which give `undefined` when the key has no value.
   * @throws KvError
   */
  async get(key: BytesLike, options: ReadOptions = {}): Promise<GetResult> {
    const bytes = bytesOf('key', key);
    return getResult(bytes, await this.#read('get', bytes, options));
  }

  /** Like `get`, without the value: `found` says whether there is one. @throws KvError */
  async exists(key: BytesLike, options: ReadOptions = {}): Promise<ReadResult> {
    return await this.#read('exists', bytesOf('key', key), options);
  }

  /**
   * Writes a value. Strings are stored as UTF-8; for an object pass `JSON.stringify(object)`.
   * @throws KvError; `outcome` says whether the write may have applied
   */
  async put(key: BytesLike, value: BytesLike, options: WriteOptions = {}): Promise<WriteResult> {
    const [keyBytes, valueBytes] = [bytesOf('key', key), bytesOf('value', value)];
    this.#check<WriteOptions>(options, OPERATION_OPTIONS);
    const ttlMs = options.ttlMs ?? undefined;
    if (ttlMs !== undefined) {
      const refusal = ttlRefusal(ttlMs, this.#options.clock.wallMs());
      if (refusal !== undefined) throw refusal;
    }
    return await this.#write({ kind: 'put', value: valueBytes, ttlMs }, keyBytes, options);
  }

  /** Deletes a key, whether or not it exists. @throws KvError as `put` */
  async delete(key: BytesLike, options: ReadOptions = {}): Promise<WriteResult> {
    const keyBytes = bytesOf('key', key);
    this.#check<WriteOptions>(options, OPERATION_OPTIONS);
    return await this.#write({ kind: 'delete' }, keyBytes, options);
  }

  /**
   * Reads many keys; the answers come in the order of the keys.
   * @throws KvManyError when some keys failed; it has the error of each of them, and the answers of the others
   */
  async getMany(
    keys: Iterable<BytesLike>,
    options: ReadOptions = {},
  ): Promise<readonly GetResult[]> {
    const list = keysOf(keys);
    this.#check<WriteOptions>(options, OPERATION_OPTIONS);
    return await runMany(list, (key) => this.get(key, options));
  }

  /**
   * Writes many values: a Map, an array of `[key, value]`, or `Object.entries(object)`.
   * @throws KvManyError when some keys failed; the others are stored
   */
  async putMany(
    entries: Iterable<readonly [key: BytesLike, value: BytesLike]>,
    options: WriteOptions = {},
  ): Promise<readonly WriteResult[]> {
    const { keys, values } = entriesOf(entries);
    this.#check<WriteOptions>(options, OPERATION_OPTIONS);
    return await runMany(keys, (key, i) => this.put(key, values[i]!, options));
  }

  /** Deletes many keys. @throws KvManyError when some keys failed; the others are deleted */
  async deleteMany(
    keys: Iterable<BytesLike>,
    options: ReadOptions = {},
  ): Promise<readonly WriteResult[]> {
    const list = keysOf(keys);
    this.#check<WriteOptions>(options, OPERATION_OPTIONS);
    return await runMany(list, (key) => this.delete(key, options));
  }

  async describe(): Promise<DescribeView> {
    const view = await this.askAny((node, ms) => node.describe(ms));
    this.#nodes.learn(
      view.nodes.map(({ nodeId, addressHost: host, clientPort: port }) => ({
        nodeId,
        address: addressOf({ host, port }),
      })),
    );
    return view;
  }

  /** Which cluster each endpoint of this client belongs to, as far as they answer at once; two clusters may have one name. */
  async clusters(): Promise<readonly EndpointCluster[]> {
    return await this.#pin.clusters();
  }

  async status(): Promise<StatusView> {
    const view = await this.askAny((node, ms) => node.status(ms));
    this.#nodes.learn(view.nodes);
    return view;
  }

  async ring(options: { readonly all: boolean }): Promise<RingView> {
    this.#check(options, { all: FLAG });
    return await this.askAny((node, ms) => node.ring(options, ms));
  }

  async owners(key: BytesLike, options: OwnersQuery): Promise<OwnersView> {
    const bytes = bytesOf('key', key);
    this.#check(options, { offline: FLAG, namespace: TEXT });
    return await this.askAny((node, ms) => node.owners(bytes, options, ms));
  }

  async gossip(): Promise<GossipView> {
    return await this.askAny((node, ms) => node.gossip(ms));
  }

  /** Plans, begins, shows or ends repairs that one node drives. */
  async repair(node: Endpoint | NodeEndpoint, call: RepairOrder): Promise<RepairAnswer> {
    const checked = repairCall(call);
    return await this.askNode(node, (one, ms) => one.repair(checked, ms));
  }

  async node(name: string): Promise<NodeDetailView> {
    TEXT('name', name);
    return await this.askAny((node, ms) => node.node(name, ms));
  }

  async namespaces(): Promise<NamespacesView> {
    return await this.askAny((node, ms) => node.namespaces(ms));
  }

  async events(options: { readonly limit: number }): Promise<readonly EventView[]> {
    this.#check(options, { limit: NUMBER });
    return await this.askAny((node, ms) => node.events(options, ms));
  }

  /**
   * Asks one node something about itself; no other node answers in its place. A node that is given by its name, or by the address that
   * it advertises, is asked through whichever node answers, so its address need not be reachable from here.
   */
  async askNode<T>(
    node: Endpoint | NodeEndpoint,
    ask: (connection: AdminCalls, timeoutMs: number) => Promise<T>,
  ): Promise<T> {
    ENDPOINT('node', node);
    return await this.#nodes.ask(node, ask, this.#options.timeoutMs ?? LIMITS.clientTotalMs);
  }

  /** Asks one node after the other, until one answers. @throws KvError */
  async askAny<T>(question: (node: AdminCalls, timeoutMs: number) => Promise<T>): Promise<T> {
    const { clock } = this.#options;
    const deadlineMs = clock.monotonicMs() + (this.#options.timeoutMs ?? LIMITS.clientTotalMs);
    const errors: KvError[] = [];
    for (const node of this.#order.of(allRoutes(ANYWHERE, this.#context.sources))) {
      const leftMs = deadlineMs - clock.monotonicMs();
      if (leftMs <= 0 || this.#closed) break;
      this.#order.asked(node);
      try {
        const answer = await question(node, Math.min(leftMs, LIMITS.requestMs + LIMITS.dialMs));
        this.#order.answered(node);
        return answer;
      } catch (error) {
        if (error instanceof KvError) this.#order.failed(node, error);
        if (!(error instanceof KvError) || !error.row.retryable) throw error;
        errors.push(error);
      }
    }
    throw mergeErrors(errors);
  }

  /** Does something with the hints that one node keeps. */
  async hints(
    node: Endpoint | NodeEndpoint,
    action: HintsAction,
    target: string,
  ): Promise<HintsDone> {
    HINTS_ACTION('action', action);
    TEXT('target', target);
    return await this.askNode(node, (one, ms) => one.hints(action, target, ms));
  }

  /** Live ticks of one node; ends when `signal` aborts, throws when the node goes away. */
  watch(
    endpoint: Endpoint | NodeEndpoint,
    options: { readonly intervalMs: number },
    signal: AbortSignal,
  ): AsyncIterable<WatchTick> {
    ENDPOINT('endpoint', endpoint);
    this.#check(options, { intervalMs: MILLISECONDS });
    return this.#nodes.watch(endpoint, options, signal);
  }

  /** Ends all connections; operations under way fail, and those that wait. It takes effect at once, awaited or not. */
  close(): PromiseLike<void> {
    this.#closed = true;
    this.#context.window.close(new KvError('KV_UNREACHABLE', 'the client is closed'));
    this.#connections.close();
    return Promise.resolve();
  }

  /** Does the same as `close()`, at the end of a block that begins with `await using kv = await connect()`. */
  [Symbol.asyncDispose](): PromiseLike<void> {
    return this.close();
  }

  /** Programs in plain JavaScript may pass anything. @throws TypeError naming the option */
  #check<T>(options: T, checks: OptionChecks<T>): void {
    checkOptions(options, checks, { ignoreUnknown: this.#options.strict !== true });
  }

  /** Read at each use, because the ring may have changed. */
  #sources(): RouteSources {
    const { endpoints, routing } = this.#options;
    const ring = this.#ring;
    return {
      endpoints,
      get map() {
        return routing === 'any' ? undefined : ring.map;
      },
      connections: this.#connections,
      get dc() {
        return ring.dc;
      },
      isNear: (connection) => ring.isNear(connection),
    };
  }

  async #read(kind: 'get' | 'exists', key: Uint8Array, options: ReadOptions): Promise<ReadResult> {
    this.#check<WriteOptions>(options, OPERATION_OPTIONS);
    const result = await this.#run(
      {
        kind,
        key,
        namespace: options.namespace ?? this.#options.namespace ?? 'default',
        level: options.level ?? this.#options.level ?? '',
        trace: options.trace ?? false,
      },
      options,
    );
    if (result.kind !== 'read')
      throw new KvError('KV_INTERNAL', `a ${kind} was answered as a write`);
    if (!result.found) await this.#confirmAbsence();
    return result;
  }

  /** A key may be missing because another cluster was asked for it. @throws KvError KV_CLUSTER_MISMATCH */
  async #confirmAbsence(): Promise<void> {
    if (this.#options.endpoints.length < 2 || this.#closed) return;
    const doubt = await this.#pin.doubt();
    if (doubt !== undefined) throw doubt;
  }

  async #write(
    what:
      | { readonly kind: 'put'; readonly value: Uint8Array; readonly ttlMs: number | undefined }
      | { readonly kind: 'delete' },
    key: Uint8Array,
    options: ReadOptions,
  ): Promise<WriteResult> {
    const result = await this.#run(
      {
        key,
        namespace: options.namespace ?? this.#options.namespace ?? 'default',
        level: options.level ?? this.#options.level ?? '',
        trace: options.trace ?? false,
        // It is stamped when it is sent.
        version: undefined,
        ...what,
      },
      options,
    );
    if (result.kind !== 'written')
      throw new KvError('KV_INTERNAL', 'a write was answered as a read');
    return result;
  }

  async #run(request: ClientRequest, options: ReadOptions): Promise<ClientResult> {
    if (this.#closed) throw new KvError('KV_UNREACHABLE', 'the client is closed');
    const refusal =
      keyRefusal(request.key) ?? (request.kind === 'put' ? valueRefusal(request.value) : undefined);
    if (refusal !== undefined) throw refusal;
    const { clock, routing } = this.#options;
    let timeoutMs = options.timeoutMs ?? this.#options.timeoutMs ?? LIMITS.clientTotalMs;
    const start = this.#operations++;
    const local = isLocal(request.level);
    if (local || routing !== 'any') this.#ring.keepFresh();
    if (local && this.#ring.map === undefined) {
      const beganMs = clock.monotonicMs();
      await this.#ring.known(timeoutMs);
      timeoutMs -= clock.monotonicMs() - beganMs;
    }
    const call = { request, timeoutMs, start, signal: options.signal };
    const end = await new Promise<ClientResult | KvError>((resolve) => {
      runOperation(this.#context, call, (result) => {
        // What was read or written is before whatever this client writes next.
        if (!(result instanceof KvError) && result.version !== undefined)
          this.#hlc.observe(result.version);
        resolve(result);
      });
    });
    if (!(end instanceof KvError)) return end;
    // The error was made where the answer arrived; from here its stack names the line of the program that called.
    Error.captureStackTrace(end);
    throw end;
  }

  #issue(): Version {
    const stamp = this.#hlc.issue(this.#options.clock.wallMs());
    return {
      ms: stamp.ms,
      logical: stamp.logical,
      writerHi: this.#writerHi,
      writerLo: this.#writerLo,
    };
  }

  #ringCopy(): RingCopy {
    const { clock, dc, endpoints } = this.#options;
    return new RingCopy({
      clock,
      dc,
      ask: () =>
        this.askAny(async (by, ms) => {
          const view = await by.describe(ms);
          const refusal = await this.#pin.admitRing(view.name, view);
          // Another one is asked: this one is as good as not there.
          if (refusal !== undefined) throw new KvError('KV_UNREACHABLE', refusal.message);
          return { by, view };
        }),
      connections: () => allRoutes(ANYWHERE, this.#context.sources),
      taken: ({ nodes }) => {
        if (this.#closed) return;
        this.#nodes.learn(
          nodes.map(({ nodeId, endpoint }) => ({ nodeId, address: addressOf(endpoint) })),
        );
        this.#connections.retain([...nodes.map((node) => node.endpoint), ...endpoints]);
      },
    });
  }
}

/** What a program asks of the repairs of a node; the key of a scope may be a string. */
type RepairOrder =
  | RepairCall
  | {
      readonly action: 'plan' | 'start';
      readonly scope: Omit<RepairScope, 'key'> & { readonly key?: BytesLike | undefined };
    };

/** The same with the key as bytes. @throws TypeError for a key of another type */
function repairCall(order: RepairOrder): RepairCall {
  if (!('scope' in order) || order.scope.key === undefined) return order as RepairCall;
  const scope = { ...order.scope, key: bytesOf('scope.key', order.scope.key) };
  return { ...order, scope };
}
