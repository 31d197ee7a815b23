// Lets programs with an older `lib` setting compile `Symbol.asyncDispose` below.
/// <reference lib="esnext.disposable" preserve="true" />
import type { AdminCalls } from '../core/admin-calls.js';
import { appendedKeys } from '../core/append.js';
import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { transactionMs, type ClientRequest, type ClientResult } from '../core/operations.js';
import type { RepairResult } from '../core/repair/repair-views.js';
import type { DescribeView, EndpointCluster } from '../core/views/describe-views.js';
import type { EventView, WatchTick } from '../core/views/event-views.js';
import type { GossipView } from '../core/views/gossip-views.js';
import type { HintsAction, HintsDone } from '../core/views/hint-views.js';
import type { NamespacesView } from '../core/views/namespace-views.js';
import type { NodeDetailView } from '../core/views/node-views.js';
import type { OwnersQuery, OwnersView, RingView } from '../core/views/ring-views.js';
import type { StatusQuery, StatusView } from '../core/views/status-views.js';
import type { AsyncContext } from '../env/async-context.js';
import { formatAddress } from '../stdx/address.js';
import { AppendedKey } from './appended-key.js';
import type { ClusterPin } from './cluster/cluster-pin.js';
import type { NodeCalls, NodeEndpoint, NodeRequest } from './cluster/node-calls.js';
import { Feed, type ChangesOptions } from './feed.js';
import { getResult, type GetResult } from './get-result.js';
import {
  bytesOf,
  checkOptions,
  FUNCTION,
  refuseOptions,
  type BytesLike,
} from './input/arguments.js';
import { repairCall, type RepairInput } from './input/repair-input.js';
import { DeleteRequest, PutRequest, ReadRequest } from './input/key-requests.js';
import {
  commitRequest,
  noTimeLeft,
  snapshotRequest,
  transactRequest,
  writeRequest,
} from './input/requests.js';
import { transactionOf, type TransactionInput } from './input/transaction-input.js';
import type { Merge } from './merges.js';
import { Dispatcher, type ClientStats } from './operations/dispatcher.js';
import { entriesOf, forBulkCall, keysOf, runMany, type GivenKey } from './operations/many-keys.js';
import { MomentReads } from './operations/moment-reads.js';
import type { OpenCalls } from './operations/open-calls.js';
import {
  CLIENT_OPTIONS,
  DELETE_OPTIONS,
  GET_OPTIONS,
  PUT_OPTIONS,
  READ_OPTIONS,
  TRANSACT_OPTIONS,
  VALUE_OPTIONS,
  type ClientOptions,
  type DeleteOptions,
  type GetOptions,
  type PutOptions,
  type ReadOptions,
  type TransactOptions,
  type ValueOptions,
  type WithContextText,
  type WriteOptions,
} from './options.js';
import { Scan, type ScanOptions } from './scan.js';
import { Snapshot, type SnapshotOptions } from './snapshot.js';
import {
  runTransaction,
  type EnclosingAttempt,
  type TransactionParts,
  type TransactionScope,
} from './transaction.js';
import type { Endpoint } from './transport.js';

export type { ClientOptions, ReadOptions, WriteOptions };
export type ReadResult = Extract<ClientResult, { readonly kind: 'read' }>;
export type WriteResult = Extract<ClientResult, { readonly kind: 'written' }>;

type Body<T> = (t: TransactionScope) => T | Promise<T>;

/** The result of `transact`. `appended` has the key of each append, in the order of the writes. */
export type TransactResult = WriteResult & { readonly appended?: readonly AppendedKey[] };

/** The result of `add`. `value` is the counter after the addition. */
export type AddResult = WriteResult & { readonly value: bigint };

/**
 * A client for one cluster. It routes each operation to a replica of the key, assigns versions to
 * writes, and retries or restamps only when that is safe. Failed operations throw a KvError. Close
 * the client when done: its connections keep the process alive.
 */
export class KvClient {
  readonly #options: ClientOptions;
  readonly #dispatcher: Dispatcher;
  readonly #pin: ClusterPin;
  readonly #nodes: NodeCalls;
  readonly #calls: OpenCalls;
  readonly #moments: MomentReads;
  readonly #timeoutMs: number;
  /** Created by the first transaction, so that other programs do not pay for it. */
  #enclosing: AsyncContext<EnclosingAttempt> | undefined;

  constructor(options: ClientOptions) {
    checkOptions<ClientOptions>(options, CLIENT_OPTIONS, [
      'endpoints',
      'transport',
      'clock',
      'random',
    ]);
    this.#options = options;
    this.#dispatcher = new Dispatcher(options);
    ({ pin: this.#pin, nodes: this.#nodes, calls: this.#calls } = this.#dispatcher);
    this.#moments = new MomentReads(this.#dispatcher, options);
    this.#timeoutMs = this.#dispatcher.timeoutMs;
  }

  /**
   * Reads a key. The result's `text()`, `json()` and `bytes()` return `undefined` if the key has no
   * value.
   * @throws KvError
   */
  async get(key: BytesLike, options: GetOptions = {}): Promise<GetResult> {
    const bytes = bytesOf('key', key);
    return getResult(bytes, await this.#read('get', bytes, options));
  }

  /** Checks whether a key has a value, without fetching it; see `found`. @throws KvError */
  async exists(key: BytesLike, options: GetOptions = {}): Promise<ReadResult> {
    return await this.#read('exists', bytesOf('key', key), options);
  }

  /**
   * Writes a value. Strings are stored as UTF-8. To store an object, pass `JSON.stringify(object)`.
   * @throws KvError; `outcome` shows whether the write may have been applied
   */
  async put(
    key: BytesLike,
    value: BytesLike,
    options: WithContextText<PutOptions> = {},
  ): Promise<WriteResult> {
    const keyBytes = bytesOf('key', key);
    const valueBytes = bytesOf('value', value);
    checkOptions<WithContextText<PutOptions>>(options, PUT_OPTIONS);
    const request = new PutRequest(keyBytes, valueBytes, { options, defaults: this.#options });
    return await this.#write(writeRequest(request, options), options);
  }

  /**
   * Deletes a key, whether or not it exists. A `siblings` namespace requires `context`.
   * @throws KvError as for `put`
   */
  async delete(key: BytesLike, options: WithContextText<DeleteOptions> = {}): Promise<WriteResult> {
    const keyBytes = bytesOf('key', key);
    checkOptions<WithContextText<DeleteOptions>>(options, DELETE_OPTIONS);
    const request = new DeleteRequest(keyBytes, { options, defaults: this.#options });
    return await this.#write(writeRequest(request, options), options);
  }

  /**
   * Adds to a counter in a `serial` namespace. A missing key counts as 0.
   * @throws KvError; if `outcome` is `unknown`, only a call with the same `id` is safe to repeat
   */
  async add(
    key: BytesLike,
    amount: number | bigint,
    options: TransactOptions = {},
  ): Promise<AddResult> {
    checkOptions<TransactOptions>(options, TRANSACT_OPTIONS);
    const result = await this.transact({ writes: [{ kind: 'add', key, amount }] }, options);
    const value = result.sums?.[0];
    if (value !== undefined) return { value, ...result };
    throw new KvError('KV_INTERNAL', 'the response to an addition has no sum', {
      outcome: 'applied',
    });
  }

  /**
   * Applies all writes if all conditions hold, in a `serial` namespace. The keys may have any hash
   * tags. The `ttlMs` option applies to writes that have none.
   * @throws KvError KV_CONDITION_FAILED with the key's state in `condition`; otherwise as for `add`
   */
  async transact(input: TransactionInput, options: TransactOptions = {}): Promise<TransactResult> {
    checkOptions<TransactOptions>(options, TRANSACT_OPTIONS);
    const request = transactRequest(transactionOf(input), options, this.#options);
    const result = await this.#write(request, options);
    const keys = appendedKeys(request.writes, result.version);
    if (keys.length === 0) return result;
    return { ...result, appended: keys.map((key) => new AppendedKey().assign(key)) };
  }

  /**
   * Runs `body` as one transaction in a `serial` namespace, and returns its result. `body` runs again
   * if a key or range that it read has changed, so it should have no other side effects. If it throws, nothing
   * is written. With `tag`, it may use only keys with that hash tag. With the option `id`, it applies
   * once in 24 hours, and a repeat returns `undefined`.
   * @throws KvError KV_CONTENDED if conflicts last for `timeoutMs`; otherwise as for `add`
   * @throws TypeError if `body` writes through this client, or returns before its reads have ended
   */
  transaction<T>(body: Body<T>, options?: WriteOptions & { readonly id?: undefined }): Promise<T>;
  transaction<T>(body: Body<T>, options: TransactOptions): Promise<T | undefined>;
  transaction<T>(
    tag: BytesLike,
    body: Body<T>,
    options?: WriteOptions & { readonly id?: undefined },
  ): Promise<T>;
  transaction<T>(tag: BytesLike, body: Body<T>, options: TransactOptions): Promise<T | undefined>;
  async transaction<T>(
    first: BytesLike | Body<T>,
    second?: Body<T> | TransactOptions,
    third?: TransactOptions,
  ): Promise<T | undefined> {
    const hasTag = typeof first !== 'function';
    // The first argument tells the two forms apart, and the checks below cover the others.
    const [body, options = {}] = (hasTag ? [second, third] : [first, second]) as [
      Body<T>,
      TransactOptions?,
    ];
    FUNCTION('body', body);
    checkOptions<TransactOptions>(options, TRANSACT_OPTIONS);
    this.#enclosing?.getStore()?.refuseNesting();
    const defaults = this.#options;
    // With an explicit level, even the reads fail in a namespace of another mode.
    const { ttlMs, id, ...serial } = { ...options, level: options.level ?? 'serial' };
    const tag = hasTag ? bytesOf('tag', first) : undefined;
    const parts: TransactionParts = {
      tag,
      hasId: typeof id === 'string',
      namespace: options.namespace ?? defaults.namespace ?? 'default',
      ttlMs: ttlMs ?? undefined,
      context: (this.#enclosing ??= defaults.asyncContext?.()),
      clock: defaults.clock,
      random: defaults.random,
      timeoutMs: (keys) =>
        options.timeoutMs ??
        this.#timeoutMs + transactionMs(snapshotRequest({ keys }, serial, defaults)),
      isLevelGiven: options.level !== undefined,
      get: async (key) => {
        const request = new ReadRequest('get', key, { options: serial, defaults });
        return getResult(key, await this.#calls.step(() => this.#sendRead(request, serial)));
      },
      getTogether: (keys) => this.#moments.readEach(keys, serial),
      scan: this.#rangeScan(serial),
      openSnapshot: async () => {
        const { token, close } = await this.#calls.step(() => this.#moments.share(serial));
        const get = (key: Uint8Array) => this.#moments.get(key, serial, token);
        return { get, scan: this.#rangeScan(serial, token), close: () => this.#calls.step(close) };
      },
      snapshot: (query, timeoutMs) => this.#moments.readWhole(query, { ...serial, timeoutMs }),
      commit: (commit, timeoutMs = options.timeoutMs) => {
        const request = transactRequest(commit, { ttlMs, id, ...serial }, defaults);
        const write = () =>
          this.#write(commitRequest(request, commit, tag), { ...serial, timeoutMs });
        return this.#calls.step(write);
      },
    };
    return await this.#calls.run(() => runTransaction(parts, body));
  }

  /**
   * Reads the siblings of a key and replaces them with the result of `merge`. A concurrent write
   * stays as a sibling. @throws KvError KV_WRONG_MODE unless the namespace is in `siblings` mode
   */
  async update(key: BytesLike, merge: Merge, options: ValueOptions = {}): Promise<WriteResult> {
    FUNCTION('merge', merge);
    const bytes = bytesOf('key', key);
    checkOptions<ValueOptions>(options, VALUE_OPTIONS);
    const { ttlMs, expiresAtMs, ...common } = options;
    return await this.#calls.run(async () => {
      const { values, context } = await this.get(bytes, common);
      if (context === undefined)
        throw new KvError('KV_WRONG_MODE', 'update() needs a namespace in siblings mode');
      const merged = await merge(values);
      const value = merged === null ? undefined : bytesOf('the result of merge', merged);
      const seen = { ...common, context };
      return await this.#calls.step(() =>
        value === undefined
          ? this.delete(bytes, seen)
          : this.put(bytes, value, { ttlMs, expiresAtMs, ...seen }),
      );
    });
  }

  /**
   * Reads many keys and returns the results in the same order. In a `serial` namespace they are from
   * one moment, unless `trace` or `maxStaleMs` is set.
   * @throws KvManyError if any key fails; it holds each error and the results for the other keys
   */
  async getMany(
    keys: Iterable<BytesLike>,
    options: GetOptions = {},
  ): Promise<readonly GetResult[]> {
    const list = keysOf(keys);
    checkOptions<GetOptions>(options, GET_OPTIONS);
    const each = forBulkCall(options);
    const getEach = () => this.#many(list, (key) => this.get(key, each));
    // A transaction checks its reads itself.
    const isAlone =
      this.#enclosing?.getStore()?.includes(this.#moments.namespaceOf(options)) !== true;
    const isPlain = options.trace !== true && (options.maxStaleMs ?? 0) === 0;
    if (list.length < 2 || !isAlone || !isPlain || !this.#calls.isOpen) return await getEach();
    return await this.#calls.run(
      async () => (await this.#moments.getMany(list, options)) ?? (await this.#calls.step(getEach)),
    );
  }

  /**
   * Opens a `serial` namespace at one moment, which has every write that was acknowledged before.
   * With `token`, it joins an open snapshot instead.
   * @throws KvError
   */
  async snapshot(options: SnapshotOptions = {}): Promise<Snapshot> {
    const source = this.#dispatcher.pageSource();
    this.#enclosing?.getStore()?.refuseRead(this.#moments.namespaceOf(options), 'snapshot()');
    return await Snapshot.open({ reads: this.#moments, source }, options);
  }

  /**
   * Writes many values from a Map, an array of `[key, value]`, or `Object.entries(object)`.
   * @throws KvManyError if any key fails; the others are stored
   */
  async putMany(
    entries: Iterable<readonly [key: BytesLike, value: BytesLike]>,
    options: ValueOptions = {},
  ): Promise<readonly WriteResult[]> {
    const { keys, values } = entriesOf(entries);
    checkOptions<ValueOptions>(options, VALUE_OPTIONS);
    const each = forBulkCall(options);
    return await this.#many(keys, (key, i) => this.put(key, values[i]!, each));
  }

  /** Deletes many keys. @throws KvManyError if any key fails; the others are deleted */
  async deleteMany(
    keys: Iterable<BytesLike>,
    options: ReadOptions = {},
  ): Promise<readonly WriteResult[]> {
    const list = keysOf(keys);
    checkOptions<ReadOptions>(options, READ_OPTIONS);
    const each = forBulkCall(options);
    return await this.#many(list, (key) => this.delete(key, each));
  }

  /**
   * Lists the keys of a namespace in token order, or those of one hash tag in key order. Nothing is
   * sent until the result is iterated.
   */
  scan(options: ScanOptions = {}): Scan {
    return new Scan(this.#dispatcher.pageSource(), options, (request) =>
      this.#enclosing?.getStore()?.includeScan(request),
    );
  }

  /**
   * Returns the changes of a namespace whose change feed is on. Nothing is sent until the result is
   * iterated. Quick changes of one key may merge, and a resumed feed may repeat some.
   */
  changes(options: ChangesOptions = {}): Feed {
    const feed = new Feed(this.#dispatcher.pageSource(), options);
    const namespace = options.namespace ?? this.#options.namespace ?? 'default';
    this.#enclosing?.getStore()?.refuseRead(namespace, 'changes()');
    return feed;
  }

  /** Returns this client's counters since its creation. */
  stats(): ClientStats {
    return this.#dispatcher.stats();
  }

  /** Resolves once an endpoint replies, as `connect` does. @throws KvError */
  async ready(options?: never): Promise<void> {
    refuseOptions(options);
    if (this.#timeoutMs <= 0) throw noTimeLeft('KV_UNREACHABLE');
    await this.#calls.run(() => this.#nodes.reachAny(this.#options.endpoints, this.#timeoutMs));
    const { ring, context } = this.#dispatcher;
    if (this.#options.dc !== undefined) {
      await this.#calls.run(() => ring.known(this.#timeoutMs));
      const refusal = ring.dcRefusal('dc');
      if (refusal !== undefined) throw refusal;
    }
    await context.rack?.start();
  }

  /** @internal */
  async describe(): Promise<DescribeView> {
    const view = await this.#queryOwnCluster((node, ms) => node.describe(ms));
    this.#nodes.learn(
      view.nodes.map(({ nodeId, addressHost: host, clientPort: port }) => ({
        nodeId,
        address: formatAddress({ host, port }),
      })),
    );
    return view;
  }

  /**
   * Returns the cluster of each endpoint that replies within a second. Cluster names are not
   * unique.
   * @internal
   */
  async clusters(): Promise<readonly EndpointCluster[]> {
    return await this.#pin.clusters();
  }

  /**
   * Polls the endpoints, and returns those that do not belong to another cluster, best first.
   * @throws KvError KV_CLUSTER_MISMATCH if no cluster has a majority
   * @internal
   */
  async usableEndpoints(): Promise<readonly Endpoint[]> {
    await this.#pin.choose(LIMITS.clientTotalMs, { freshMs: 0 });
    return this.#pin.endpoints.filter((endpoint) => !this.#pin.isForeign(endpoint));
  }

  /** @internal */
  async status(query: StatusQuery = {}): Promise<StatusView> {
    const { complete = true, about } = query;
    const view = await this.#queryOwnCluster((node, ms) => node.status(ms, { complete, about }));
    this.#nodes.learn(view.nodes);
    return view;
  }

  /** @internal */
  async ring(options: { readonly all: boolean }): Promise<RingView> {
    return await this.askAny((node, ms) => node.ring(options, ms));
  }

  /** @internal */
  async owners(key: BytesLike, options: OwnersQuery): Promise<OwnersView> {
    const bytes = bytesOf('key', key);
    return await this.askAny((node, ms) => node.owners(bytes, options, ms));
  }

  /** @internal */
  async gossip(): Promise<GossipView> {
    return await this.askAny((node, ms) => node.gossip(ms));
  }

  /** Plans, starts, lists or cancels the repairs that one node coordinates. @internal */
  async repair(node: Endpoint | NodeEndpoint, call: RepairInput): Promise<RepairResult> {
    const checked = repairCall(call);
    return await this.askNode(node, (one, ms) => one.repair(checked, ms));
  }

  /** @internal */
  async node(name: string): Promise<NodeDetailView> {
    return await this.askAny((node, ms) => node.node(name, ms));
  }

  /** @internal */
  async namespaces(): Promise<NamespacesView> {
    // An idle mirror makes no other call, and must know the members before its endpoint leaves.
    if (this.#options.routing === 'token') this.#dispatcher.ring.keepFresh();
    return await this.askAny((node, ms) => node.namespaces(ms));
  }

  /** @internal */
  async events(options: { readonly limit: number }): Promise<readonly EventView[]> {
    return await this.askAny((node, ms) => node.events(options, ms));
  }

  /**
   * Sends an admin request to a specific node, with no failover. If the node is identified by name
   * or advertised address, any reachable node can forward the request, so the client needs no
   * direct route to it.
   * @internal
   */
  async askNode<T>(
    node: Endpoint | NodeEndpoint,
    call: (connection: AdminCalls, timeoutMs: number) => Promise<T>,
  ): Promise<T> {
    return await this.#calls.run(() => this.#nodes.call(node, call, this.#timeoutMs));
  }

  /** Tries each node in turn until one replies. @throws KvError @internal */
  async askAny<T>(query: (node: AdminCalls, timeoutMs: number) => Promise<T>): Promise<T> {
    return await this.#calls.run(() => this.#nodes.callAny(query, this.#timeoutMs));
  }

  /** Runs an action on the hints that one node stores. @internal */
  async hints(
    node: Endpoint | NodeEndpoint,
    action: HintsAction,
    target: string,
  ): Promise<HintsDone> {
    return await this.askNode(node, (one, ms) => one.hints(action, target, ms));
  }

  /**
   * Streams live ticks from one node until `signal` aborts. Throws if the node becomes unreachable.
   * @internal
   */
  watch(
    endpoint: Endpoint | NodeEndpoint,
    options: { readonly intervalMs: number },
    signal: AbortSignal,
  ): AsyncIterable<WatchTick> {
    return this.#nodes.watch(endpoint, { ...options, timeoutMs: this.#timeoutMs }, signal);
  }

  /**
   * Refuses new calls and closes all connections. If awaited, it first lets the calls that have
   * started finish, each within its timeout. If not, it fails them at once.
   */
  close(): PromiseLike<void> {
    return this.#calls.close();
  }

  /** Calls `close()` at the end of a block that declares `await using kv = await connect()`. */
  [Symbol.asyncDispose](): PromiseLike<void> {
    return Promise.resolve(this.close());
  }

  #rangeScan(
    { namespace, level, timeoutMs, signal }: ReadOptions,
    token?: string,
  ): TransactionParts['scan'] {
    return (range, beginRead) => {
      const given = { timeoutMs: range.timeoutMs ?? timeoutMs, signal: range.signal ?? signal };
      const source = { ...this.#dispatcher.pageSource(), token };
      return new Scan(source, { ...range, ...given, namespace, level }, beginRead);
    };
  }

  /** Like `askAny`, for a request whose response names its cluster. */
  #queryOwnCluster<T extends { readonly clusterId: string }>(query: NodeRequest<T>): Promise<T> {
    const admitted: NodeRequest<T> = async (node, ms) =>
      await this.#pin.admitReply(node.endpoint, await query(node, ms));
    return this.#calls.run(() => this.#nodes.callAny(admitted, this.#timeoutMs));
  }

  #read(kind: 'get' | 'exists', key: Uint8Array, options: GetOptions): Promise<ReadResult> {
    checkOptions<GetOptions>(options, GET_OPTIONS);
    const request = new ReadRequest(kind, key, { options, defaults: this.#options });
    const read = this.#sendRead(request, options);
    return this.#enclosing?.getStore()?.include(request, read) ?? read;
  }

  async #sendRead(request: ReadRequest, options: GetOptions): Promise<ReadResult> {
    const result = await this.#dispatcher.run(request, options);
    if (result.kind !== 'read')
      throw new KvError('KV_INTERNAL', `received a write response to a ${request.kind} request`);
    if (!result.found && !this.#calls.isClosed) await this.#pin.confirmAbsence();
    return result;
  }

  async #write(request: ClientRequest, options: ReadOptions): Promise<WriteResult> {
    this.#enclosing?.getStore()?.refuseWrite(request.key);
    const result = await this.#dispatcher.run(request, options);
    if (result.kind !== 'written')
      throw new KvError('KV_INTERNAL', 'received a read response to a write request');
    return result;
  }

  #many<T>(
    keys: readonly GivenKey[],
    run: (key: Uint8Array, i: number) => Promise<T>,
  ): Promise<readonly T[]> {
    const all = (): Promise<readonly T[]> =>
      runMany(keys, (key, i) => this.#calls.step(() => run(key, i)));
    // On a closed client each key fails by itself, so that the error lists them.
    return this.#calls.isOpen ? this.#calls.run(all) : runMany(keys, run);
  }
}
