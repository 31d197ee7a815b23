import type { NodeRequest } from '../client/cluster/node-calls.js';
import { fetchChanges, fetchLease, fetchPage } from '../client/cluster/scan-failover.js';
import { requestRefusal } from '../client/input/requests.js';
import { Dispatcher } from '../client/operations/dispatcher.js';
import type { ClientOptions } from '../client/options.js';
import { unknownLevel } from '../core/consistency-level.js';
import { KvError } from '../core/errors.js';
import type { ChangesRequest, ChangesResult } from '../core/feed/feed-messages.js';
import { LIMITS } from '../core/limits.js';
import { conditionCount, TRANSACTION_FIELDS_MAX } from '../core/transaction.js';
import { NAMESPACE_MODES, type NamespaceMode } from '../core/metadata/cluster-metadata.js';
import { NAME_RULE } from '../core/metadata/names.js';
import { payloadBytes, type ClientRequest, type ClientResult } from '../core/operations.js';
import type { ScanRequest, ScanResult } from '../core/scan/scan-messages.js';
import { settingOf } from '../core/settings.js';
import type { LeaseRequest, SnapshotLease } from '../core/snapshot.js';
import type { DescribeView } from '../core/views/describe-views.js';
import type { RouterReport, RouterReported } from '../core/views/router-views.js';
import { SLOW_LIMITS, slowest, type SlowRequest } from '../core/views/slow-views.js';
import type { Logger } from '../env/log.js';
import type { Metrics } from '../env/metrics.js';
import type { SendWindow } from '../env/operation-window.js';
import { pause } from '../env/pause.js';
import { TaskGroup } from '../env/task-group.js';
import { SlowLog, type SlowChange } from '../measures/slow-log.js';
import { silentReplicas, WaitLog } from '../measures/wait-log.js';
import { formatAddress } from '../stdx/address.js';
import { shortened } from '../stdx/nearest.js';
import { Heartbeat } from './heartbeat.js';
import { ROUTER_LIMITS } from './router-limits.js';
import { RouterMetrics, type RouterRates } from './router-metrics.js';
import { SharedViews } from './shared-views.js';

export interface RouterOptions extends Pick<
  ClientOptions,
  'endpoints' | 'transport' | 'clock' | 'random' | 'dc' | 'rack' | 'direct'
> {
  /** Gets a line whenever the router finds or loses its cluster, and one if its rack has no node. */
  readonly log: Pick<Logger, 'info' | 'warn' | 'error'>;
  readonly metrics: Metrics;
  /** The only cluster to serve. By default it is the one that all endpoints belong to. */
  readonly clusterId?: string | undefined;
  /** Called after each heartbeat, and when a drain begins: `unready` may have changed. */
  readonly changed?: (() => void) | undefined;
  /** Returns why nodes refuse the router itself, if they do. It gets the error of a failed heartbeat. */
  readonly refusedByNodes?: ((failure?: KvError) => KvError | undefined) | undefined;
  /** Returns what nodes should show in the cluster's status, if anything. */
  readonly report?: (() => RouterReport | undefined) | undefined;
  /** Passes a change of the record of slow requests to the router's other workers. */
  readonly shareSlow?: ((change: SlowChange) => void) | undefined;
  /** Called with the epoch that a node reported. */
  readonly observeEpoch?: ((epoch: number) => void) | undefined;
}

/** The time that a caller has left, and its cancellation. */
interface RouterCall {
  readonly remainingMs: number;
  readonly signal?: AbortSignal | undefined;
}

/** The connections of a router's clients, as a drain needs them. */
export interface DrainedClients {
  /** Accepts no more connections, and asks every client to move. */
  leave(): void;
  /** Whether a client is still connected. */
  areConnected(): boolean;
  /** Whether a reply has not been sent yet. */
  areWaiting(): boolean;
}

/** The share of a caller's time that nodes get. The rest is for delivering the result. */
const NODE_SHARE = 0.95;
const DRAIN_STEP_MS = 10;
const STARTING = new KvError('KV_NOT_READY', 'it has not reached a node yet');
/** What a request may hold beside the largest value, and still fit the frame of a session. */
const BESIDE_VALUE_BYTES = 52 * 1024;
/** A session decodes this many conditions and writes, beside a transaction's other fields. */
const PARTS_MAX = TRANSACTION_FIELDS_MAX - 4;

/**
 * Passes the operations of many clients to the nodes that should coordinate them. It stores
 * nothing but its cache, and is no member of the cluster.
 */
export class Router {
  readonly dispatcher: Dispatcher;
  readonly slow: SlowLog;
  readonly #waits = new WaitLog();
  readonly #options: RouterOptions;
  readonly #heartbeat: Heartbeat;
  readonly #metrics: RouterMetrics;
  readonly #lookups: SharedViews<DescribeView>;
  readonly #tasks: TaskGroup;
  #phase: 'serving' | 'draining' | 'stopping' = 'serving';
  #clusterId = '';
  #epoch = 0;
  /** Why no node can be used. Undefined while the router is in touch with its cluster. */
  #problem: KvError | undefined = STARTING;
  #heardMs = Number.NEGATIVE_INFINITY;
  #heartbeatMs = Number.NEGATIVE_INFINITY;
  /** Whether a node has answered an operation since the last heartbeat. */
  #hasReplies = false;
  /** Heartbeats that have failed in a row. */
  #failures = 0;
  #operations = 0;
  #workingBytes = 0;
  #views = 0;
  #targetMs = settingOf(undefined, 'latency-target');
  /** The slow requests for the next report. */
  #unreported: SlowRequest[] = [];

  constructor(options: RouterOptions) {
    const { endpoints, transport, clock, random, dc, rack, direct, clusterId } = options;
    this.#options = options;
    const onWarning = ({ message, code }: KvError): void => options.log.warn(message, { code });
    const client = { endpoints, transport, clock, random, dc, rack, direct, onWarning };
    this.dispatcher = new Dispatcher({ clusterChoice: 'first', ...client }, this.#openWindow());
    this.#metrics = new RouterMetrics(options.metrics, this.dispatcher);
    this.slow = new SlowLog({
      clock,
      targetMs: () => this.#targetMs,
      pathOf: (key, request) => this.#waits.pathOf(key, request),
      namespaces: () => this.dispatcher.ring.map?.namespaces,
      // If no node replies, every namespace counts as dropped.
      lookUpNamespaces: () =>
        this.describe((node, ms) => node.describe(ms), LIMITS.requestMs).then(
          ({ namespaces }) => namespaces,
          () => [],
        ),
      changed: (change) => {
        options.shareSlow?.(change);
        if (change.kind === 'request')
          this.#unreported = slowest(
            [...this.#unreported, change.request],
            SLOW_LIMITS.perRecentPeriod,
          );
      },
    });
    this.#lookups = new SharedViews(clock);
    this.#tasks = new TaskGroup(clock);
    this.#heartbeat = new Heartbeat({
      clock,
      tasks: this.#tasks,
      dispatcher: this.dispatcher,
      endpoints,
      clusterId,
      report: () => this.#report(),
      ended: (result) => this.#onHeartbeat(result),
    });
  }

  /** Empty until the router is ready for the first time. */
  get clusterId(): string {
    return this.#clusterId;
  }

  /** The data centre whose replicas count for `local-` levels. Empty until it is known. */
  get dc(): string {
    return this.#clusterId === '' ? '' : (this.dispatcher.ring.dc ?? '');
  }

  get isDraining(): boolean {
    return this.#phase !== 'serving';
  }

  /** Why no node can be used, if that is so. */
  get problem(): KvError | undefined {
    return this.#problem;
  }

  /** Starts to look for the cluster. It keeps trying until `close`. */
  start(): void {
    this.#heartbeat.start();
  }

  /** Returns why health checks fail, or undefined if they pass. */
  unready(): string | undefined {
    return this.isDraining ? 'it is draining' : this.#problem?.message;
  }

  /** Returns the error that every call gets at the moment, if there is one. */
  refusal(): KvError | undefined {
    if (this.#problem === undefined) return undefined;
    return new KvError('KV_NOT_READY', `the router is not ready: ${this.#problem.message}`);
  }

  /** Returns the error for a client that has not followed `leave`. It can safely retry elsewhere. */
  leaveRefusal(): KvError | undefined {
    if (this.#phase !== 'stopping') return undefined;
    return new KvError('KV_NOT_READY', 'the router is stopping');
  }

  rates(): RouterRates {
    return this.#metrics.rates();
  }

  /** Sends the next heartbeat now, because the report has news. */
  reportNow(): void {
    this.#heartbeat.wake();
  }

  /** Runs an operation. `done` is called exactly once, possibly before this returns. */
  execute(
    request: ClientRequest,
    remainingMs: number,
    done: (result: ClientResult | KvError) => void,
  ): void {
    this.executeCall(request, { remainingMs }, done);
  }

  /** Like `execute`, but starts no further attempt once `signal` aborts. */
  executeCall(
    request: ClientRequest,
    { remainingMs, signal }: RouterCall,
    done: (result: ClientResult | KvError) => void,
  ): void {
    const { clock } = this.#options;
    const beganMs = clock.monotonicMs();
    const bytes = ROUTER_LIMITS.requestBytes + payloadBytes(request);
    const refusal =
      this.refusal() ??
      lateRefusal(remainingMs) ??
      nameRefusal(request) ??
      this.#sizeRefusal(request, bytes);
    if (refusal !== undefined) {
      this.#metrics.ended(request, refusal.code, beganMs);
      done(refusal);
      return;
    }
    const timeoutMs = remainingMs * NODE_SHARE;
    // Only a heartbeat shows that no caller has lost a role.
    this.dispatcher.cache.isSuspended = beganMs - this.#heartbeatMs > ROUTER_LIMITS.silenceMs;
    this.#workingBytes += bytes;
    const call = { request, timeoutMs, start: this.#operations++, signal };
    this.dispatcher.send(call, (result) => {
      this.#workingBytes -= bytes;
      const outcome = result instanceof KvError ? result.code : 'ok';
      this.#metrics.ended(request, outcome, beganMs);
      this.#noteWaits(request.key, result, beganMs);
      done(result);
    });
  }

  /** Splits an operation's time into that of the node that answered, and the rest. */
  #noteWaits(key: Uint8Array, result: ClientResult | KvError, startMs: number): void {
    const endMs = this.#options.clock.monotonicMs();
    if (result instanceof KvError) {
      const node = silentReplicas(result);
      this.#waits.note(key, { kind: node === '' ? 'routing' : 'no-reply', node, startMs, endMs });
      return;
    }
    const sentMs = Math.max(startMs, endMs - result.tookMs);
    this.#waits.note(key, { kind: 'routing', node: '', startMs, endMs: sentMs });
    this.#waits.note(key, {
      kind: 'coordinator',
      node: result.coordinator,
      startMs: sentMs,
      endMs,
    });
  }

  /** Returns one page of a scan. @throws KvError */
  scan(request: ScanRequest, remainingMs: number): Promise<ScanResult> {
    const options = { timeoutMs: remainingMs * NODE_SHARE };
    return this.#runCounted(() => fetchPage(this.dispatcher.pageSource(), request, options));
  }

  /** Opens, renews or closes a snapshot. @throws KvError */
  lease(request: LeaseRequest, remainingMs: number): Promise<SnapshotLease> {
    const options = { timeoutMs: remainingMs * NODE_SHARE };
    return this.#runCounted(() => fetchLease(this.dispatcher.pageSource(), request, options));
  }

  /**
   * Returns one page of a change feed. Such calls wait for changes, so they do not count as views.
   * The listener limits them. @throws KvError
   */
  async changes(request: ChangesRequest, remainingMs: number): Promise<ChangesResult> {
    const refusal = this.refusal();
    if (refusal !== undefined) throw refusal;
    const options = { timeoutMs: remainingMs * NODE_SHARE };
    return await fetchChanges(this.dispatcher.pageSource(), request, options);
  }

  /** Sends a call that changes nothing to the first node that answers it. @throws KvError */
  view<T>(query: NodeRequest<T>, remainingMs: number): Promise<T> {
    // Half the time at most, so that a paused node leaves time for another.
    const attemptMs = Math.max(ROUTER_LIMITS.heartbeatMs, remainingMs / 2);
    return this.#runCounted(() =>
      this.dispatcher.nodes.callEachOnce(query, remainingMs, attemptMs),
    );
  }

  /** Returns a node's description of the cluster, marked as a router's. @throws KvError */
  async describe<T extends Pick<DescribeView, 'clusterId'>>(
    query: NodeRequest<T>,
    remainingMs: number,
  ): Promise<T> {
    const { pin } = this.dispatcher;
    const view = await this.view(
      async (node, ms) => await pin.admitReply(node.endpoint, await query(node, ms)),
      remainingMs,
    );
    return { ...view, routerDc: this.dc };
  }

  /** Returns the mode of a namespace in the router's copy of the ring. */
  modeOf(namespace: string): NamespaceMode | undefined {
    const mode = this.dispatcher.ring.map?.modeOf(namespace);
    return NAMESPACE_MODES.find((known) => known === mode);
  }

  /**
   * Like `modeOf`, but asks a node about a namespace that the copy lacks. The node first catches up
   * with the voters, or a namespace that was just created and written to could read as empty.
   * @throws KvError
   */
  async lookUpMode(namespace: string): Promise<NamespaceMode | undefined> {
    const known = this.modeOf(namespace);
    if (known !== undefined) return known;
    const synced = (leftMs: number): Promise<DescribeView> =>
      this.describe((node, ms) => node.describe(ms, { sync: true }), leftMs);
    const view = await this.#lookups.run('', synced, LIMITS.requestMs);
    const found = view.namespaces.find(({ name }) => name === namespace);
    if (found !== undefined) this.dispatcher.ring.renew();
    return found && NAMESPACE_MODES.find((mode) => mode === (found.mode ?? 'lww'));
  }

  /** The address of a node that takes the calls which a router refuses. */
  nodeAddress(): string {
    const { ring, pin } = this.dispatcher;
    const living = ring.map?.nodes.filter(({ alive }) => alive) ?? [];
    const node = living.find(({ dc }) => dc === ring.dc) ?? living[0];
    return formatAddress(node?.endpoint ?? pin.endpoints[0]!);
  }

  /**
   * Fails the health checks, serves until load balancers have noticed, and then moves the clients.
   * Resolves when they have left or have all their replies, within `ROUTER_LIMITS.drainMs`.
   */
  async drain(
    clients: DrainedClients,
    delayMs: number = ROUTER_LIMITS.drainDelayMs,
  ): Promise<void> {
    const { clock, changed } = this.#options;
    const wasReady = this.unready() === undefined;
    this.#phase = 'draining';
    changed?.();
    this.reportNow();
    if (wasReady) await pause(clock, delayMs, this.#tasks.signal);
    clients.leave();
    const { leaveGraceMs, drainMs, drainDelayMs } = ROUTER_LIMITS;
    await this.#waitWhile(() => clients.areConnected(), leaveGraceMs);
    this.#phase = 'stopping';
    const isBusy = (): boolean =>
      this.#workingBytes + this.#views > 0 ||
      clients.areWaiting() ||
      this.dispatcher.context.direct?.hasUnconfirmedWrites === true;
    await this.#waitWhile(isBusy, drainMs - drainDelayMs - leaveGraceMs);
  }

  /** Closes the connections to the nodes. Operations in flight fail. */
  close(): void {
    this.#phase = 'stopping';
    this.#tasks.abort();
    this.dispatcher.calls.close();
  }

  async #waitWhile(holds: () => boolean, maxMs: number): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#tasks;
    const endMs = clock.monotonicMs() + maxMs;
    while (holds() && clock.monotonicMs() < endMs && !signal.aborted)
      await pause(clock, DRAIN_STEP_MS, signal);
  }

  async #runCounted<T>(call: () => Promise<T>): Promise<T> {
    const refusal = this.refusal();
    if (refusal !== undefined) throw refusal;
    if (this.#views >= ROUTER_LIMITS.views)
      throw new KvError(
        'KV_OVERLOADED',
        'the router has too many scans and status requests in flight; retry later',
      );
    this.#views += 1;
    try {
      return await call();
    } finally {
      this.#views -= 1;
    }
  }

  /**
   * Refuses a request that a session cannot carry, because the node would close the connection that
   * all clients share. Nodes do the rest of the validation.
   */
  #sizeRefusal(request: ClientRequest, bytes: number): KvError | undefined {
    const idLength = request.kind === 'transact' ? (request.id?.length ?? 0) : 0;
    const wordBytes = 3 * (request.namespace.length + request.level.length + idLength);
    const parts =
      request.kind === 'transact' ? conditionCount(request.conditions) + request.writes.length : 0;
    const frameBytes = bytes + wordBytes + 64 * parts;
    if (parts > PARTS_MAX || frameBytes > LIMITS.valueBytesHard + BESIDE_VALUE_BYTES)
      return (
        requestRefusal(request, this.#options.clock) ??
        new KvError('KV_VALUE_TOO_LARGE', 'the request is too large for a router to pass on')
      );
    if (this.#workingBytes + bytes <= ROUTER_LIMITS.queueBytes) return undefined;
    return new KvError('KV_OVERLOADED', 'the router has too many operations in flight');
  }

  #onHeartbeat(result: RouterReported | KvError): void {
    const { clock, changed, observeEpoch, refusedByNodes } = this.#options;
    const nowMs = clock.monotonicMs();
    if (result instanceof KvError) {
      // Busy nodes may be too slow for a heartbeat, and still serve operations.
      if (this.#hasReplies && result.code === 'KV_READ_TIMEOUT') this.#heardMs = nowMs;
      // One failure may only mean that this process was paused.
      const isSure = ++this.#failures > 1 || this.#problem !== undefined;
      const isSilent = isSure && nowMs - this.#heardMs >= ROUTER_LIMITS.silenceMs;
      const problem = refusedByNodes?.(isSilent ? result : undefined);
      if (problem !== undefined || isSilent) this.#setProblem(problem ?? result);
    } else {
      const problem = refusedByNodes?.() ?? this.dispatcher.ring.dcRefusal('--dc');
      this.#heardMs = this.#heartbeatMs = nowMs;
      this.#failures = 0;
      this.#targetMs = result.latencyTargetMs ?? this.#targetMs;
      if (problem === undefined) this.#clusterId = result.clusterId;
      if (result.epoch > this.#epoch) this.dispatcher.cache.clear();
      this.#epoch = Math.max(this.#epoch, result.epoch);
      observeEpoch?.(result.epoch);
      this.#setProblem(problem);
    }
    this.#hasReplies = false;
    changed?.();
  }

  #report(): RouterReport | undefined {
    const report = this.#clusterId === '' ? undefined : this.#options.report?.();
    const requests = this.#unreported.splice(0);
    const slow = requests.length === 0 ? undefined : { requests, targetMs: this.#targetMs };
    return report && { ...report, slow, state: this.isDraining ? 'draining' : 'up' };
  }

  /** Logs one line for each new kind of problem, and one when it ends. */
  #setProblem(problem: KvError | undefined): void {
    const { log } = this.#options;
    const before = this.#problem;
    this.#problem = problem;
    if (problem === undefined) {
      if (before !== undefined)
        log.info(`routing to cluster ${this.#clusterId} from data centre ${this.dc}`);
    } else if (before === STARTING || problem.code !== before?.code) {
      log.error(`not ready: ${problem.message}`, { code: problem.code });
    }
  }

  /** Admits every operation. Each client's connection has its own backpressure. */
  #openWindow(): SendWindow {
    const ignore = (): void => undefined;
    return {
      enter: ({ operation }) => operation?.begin(),
      leave: ignore,
      hasReply: true,
      recordReply: () => {
        this.#hasReplies = true;
      },
      overloaded: ignore,
      close: ignore,
    };
  }
}

/** A retry that waited through a pause must not start, because its client has moved on. */
function lateRefusal(remainingMs: number): KvError | undefined {
  if (remainingMs > 0) return undefined;
  return new KvError('KV_UNAVAILABLE', 'the request expired before it started; nothing was sent');
}

/** Refuses a name that is longer than any valid one, because the dispatcher keeps state by name. */
function nameRefusal({ namespace, level }: ClientRequest): KvError | undefined {
  if (namespace.length > LIMITS.nodeNameLength)
    return new KvError(
      'KV_NAMESPACE_UNKNOWN',
      `namespace ${shortened(namespace)} does not exist: a name has ${NAME_RULE}`,
    );
  return level.length > LIMITS.nodeNameLength ? unknownLevel(level) : undefined;
}
