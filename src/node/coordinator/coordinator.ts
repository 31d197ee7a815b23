import { isDirectMode, type DirectPart } from '../../core/direct.js';
import { ERRORS, KvError } from '../../core/errors.js';
import { HotSketch } from '../../core/hot/hot-sketch.js';
import type { KeyHeat } from '../../core/hot/key-heat.js';
import { isTraffic } from '../../core/latency/failures.js';
import { LIMITS } from '../../core/limits.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import {
  declinedResult,
  isCountedPart,
  isWrite,
  payloadBytes,
  withEtag,
  resultValueBytes,
  type ClientRequest,
  type ClientResult,
  withWarnings,
} from '../../core/operations.js';
import { tokenOf } from '../../core/ring/token.js';
import { SETTINGS } from '../../core/settings.js';
import { oversizedError } from '../../core/siblings/oversized-set.js';
import { withSiblings } from '../../core/siblings/sibling-read.js';
import { etagOf } from '../../core/version/etag.js';
import type { HlcService } from '../../core/version/hlc.js';
import type { StoredRecord } from '../../core/version/record.js';
import type { OperationView } from '../../core/views/node-views.js';
import type { Guess } from '../../env/caller-access.js';
import type { LatencyMeter } from '../../measures/latency-meter.js';
import { OperationStats } from '../../measures/operation-stats.js';
import { silentReplicas } from '../../measures/wait-log.js';
import { assert } from '../../stdx/assert.js';
import type { ExpiryClock } from '../../store/api/access.js';
import { AdmittedReplica } from '../admission/admitted-replica.js';
import type { ByteBudget } from '../admission/byte-budget.js';
import { holderOf, OperationAdmission } from '../admission/operation-admission.js';
import { RateLimiter } from '../admission/rate-limiter.js';
import { joinedView, notJoined } from '../joined-view.js';
import { CoordinatorMetrics } from '../routing/coordinator-metrics.js';
import { Hedging } from '../routing/hedging.js';
import type { CorruptCopy, OperationContext } from '../routing/operation-context.js';
import { OperationTimers } from '../routing/operation-timers.js';
import { ReplicaPlanCache } from '../routing/replica-plan-cache.js';
import { ReplicaRouter } from '../routing/replica-router.js';
import { neededIn } from '../routing/requirement.js';
import { TraceRecorder } from '../routing/trace-recorder.js';
import { WriteFanouts } from '../routing/write-fanout.js';
import type { SerialCoordinator } from '../serial/serial-coordinator.js';
import type { ContextParts, HintSink, ReplicaService } from '../services.js';
import { CorruptHealer, type HealerParts } from './corrupt-healer.js';
import { DirectReplica } from './direct-replica.js';
import { HintedHandoff } from './hinted-handoff.js';
import { inspectCopies, type Inspection } from './inspect.js';
import { ReadFlights } from './read-flights.js';
import { ReadOperation, type ReadResult, type ReadTask } from './read.js';
import { RequestValidator, sizeOfRequest } from './request-validation.js';
import { SiblingWriteOperation } from './sibling-write.js';
import { WriteFlights } from './write-flights.js';
import type { WriteClientRequest, WriteResult, WriteTask } from './write-task.js';
import { WriteOperation } from './write.js';

export interface CoordinatorParts extends ContextParts<
  | 'ownId'
  | 'clock'
  | 'meter'
  | 'sampler'
  | 'log'
  | 'metrics'
  | 'buggify'
  | 'metadata'
  | 'liveness'
  | 'peers'
  | 'readiness'
> {
  readonly hlc: HlcService;
  readonly expiry: ExpiryClock;
  /** The local replica, called without going through the network. */
  readonly replica: ReplicaService;
  /** Stores hints for writes that replicas missed. */
  readonly hints: HintSink;
  /** Limits the bytes of client requests in flight on this node. */
  readonly budget: ByteBudget;
  /** Counts operations by key, to find the hot ones. The node's sketch also keeps their history. */
  readonly sketch?: HotSketch | undefined;
  /** Coordinates serial namespaces. It is created later, from this coordinator's `context`. */
  readonly serial?: (() => SerialCoordinator) | undefined;
  readonly storedHead?: HealerParts['storedHead'];
}

/** The exit code of an error that the request itself caused. */
const USAGE_EXIT = 2;

type Done = (result: ClientResult | KvError) => void;

/** A value from a backup. */
interface RestoredValue {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

interface RunningOperation {
  readonly request: ClientRequest;
  readonly token: number;
  readonly startMs: number;
  readonly deadlineMs: number;
  readonly trace: TraceRecorder | undefined;
  readonly done: Done;
  /** Another coordinator received the request from its client. */
  isForwarded: boolean;
  /** Set once the request is counted, if its key or hash tag is frequent. */
  heat: KeyHeat | undefined;
}

/**
 * Runs client operations for any key, on any node. Each completes exactly once, by its deadline,
 * with a result or a descriptive error.
 */
export class Coordinator {
  readonly #parts: CoordinatorParts;
  readonly #context: OperationContext;
  readonly #metrics: CoordinatorMetrics;
  readonly #validator: RequestValidator;
  readonly #admission: OperationAdmission;
  readonly #handoff: HintedHandoff;
  readonly #direct: DirectReplica;
  readonly #reads: OperationStats;
  readonly #writes: OperationStats;
  readonly #readFlights: ReadFlights;
  readonly #writeFlights: WriteFlights;
  readonly #sketch: HotSketch;
  readonly #meter: LatencyMeter;
  #plans: ReplicaPlanCache | undefined;
  #clientReads = 0;

  constructor(parts: CoordinatorParts) {
    this.#parts = parts;
    this.#sketch = parts.sketch ?? new HotSketch();
    const { clock, buggify, hlc, expiry, metadata } = parts;
    this.#metrics = new CoordinatorMetrics(parts.metrics, metadata);
    this.#validator = new RequestValidator(parts);
    const limiter = new RateLimiter(parts.metrics, metadata);
    this.#admission = new OperationAdmission(parts.budget, limiter);
    this.#meter = parts.meter;
    this.#reads = new OperationStats(clock);
    this.#writes = new OperationStats(clock);
    const timers = new OperationTimers(clock, LIMITS.timerStepMs);
    this.#handoff = new HintedHandoff(parts.hints, timers);
    const router = new ReplicaRouter(parts);
    this.#context = {
      clock,
      buggify,
      hlc,
      expiry,
      metadata,
      router,
      fanouts: new WriteFanouts({ ...parts, router, timers }),
      hedging: new Hedging(clock, router, parts.metrics),
      timers,
      metrics: this.#metrics,
      limiter,
      plans: () => this.#currentPlans(),
      reportCorrupt: (copy) => {
        healer.report(copy);
      },
    };
    this.#readFlights = new ReadFlights(this.#context);
    this.#writeFlights = new WriteFlights(this.#context, this.#handoff);
    this.#direct = new DirectReplica(this.#context, {
      replica: new AdmittedReplica(parts.replica, parts.budget),
      hints: parts.hints,
      pauses: parts.sampler.pauses,
    });
    const healer = new CorruptHealer(this.#context, parts);
  }

  /** Reads the local replica alone. That is no operation, so nothing counts it. */
  readonly guess: Guess = (namespace, key) => this.#direct.guess(namespace, key);

  /** The router, timers and plans that all operations of this node share. */
  get context(): OperationContext {
    return this.#context;
  }

  /**
   * Runs one operation. Calls `done` exactly once, possibly synchronously, within `remainingMs`
   * plus one timer tick.
   */
  execute(request: ClientRequest, remainingMs: number, done: Done): void {
    const running = this.#newOperation(request, remainingMs, done);
    if (request.direct === undefined) this.#start(running, remainingMs);
    else this.#servePart(running, request.direct, remainingMs);
  }

  /** Serves one replica's part of a direct operation. The client's next attempt explains a refusal. */
  #servePart(running: RunningOperation, part: DirectPart, remainingMs: number): void {
    const { request, done } = running;
    const refusal = this.#validator.refusalOf(request, remainingMs);
    if (refusal !== undefined) {
      done(declinedResult(ERRORS[refusal.code].exit === USAGE_EXIT ? 'refused' : 'down'));
      return;
    }
    if (part.role !== 'counted') this.#meter.requested();
    this.#direct.serve(running, part, (result) => {
      if (result instanceof KvError || !isCountedPart(request, result)) {
        done(result);
        return;
      }
      this.#metrics.direct.inc();
      this.#meter.add('direct');
      running.heat = this.#sketch.count(running);
      // A hot key needs the flights of a coordinator.
      this.#end(running, holderOf(running.heat)?.isHot ? { isHot: true, ...result } : result);
    });
  }

  /**
   * Like `execute`, for a serial operation that another coordinator forwarded. That node charges
   * the namespace's limits and counts the operation in the namespace's metrics, so this one does
   * neither.
   */
  executeForwarded(request: ClientRequest, remainingMs: number, done: Done): void {
    const running = this.#newOperation(request, remainingMs, done);
    running.isForwarded = true;
    this.#start(running, remainingMs);
  }

  #newOperation(request: ClientRequest, remainingMs: number, done: Done): RunningOperation {
    const startMs = this.#parts.clock.monotonicMs();
    return {
      request,
      token: tokenOf(request.key),
      startMs,
      deadlineMs: startMs + remainingMs,
      trace: request.trace ? new TraceRecorder(this.#parts.clock) : undefined,
      done,
      isForwarded: false,
      heat: undefined,
    };
  }

  #start(running: RunningOperation, remainingMs: number): void {
    const { request } = running;
    const refusal = this.#validator.refusalOf(request, remainingMs);
    if (refusal !== undefined) {
      this.#end(running, refusal);
      return;
    }
    const namespace = this.#currentPlans()?.namespace(request.namespace);
    assert(namespace !== undefined, 'only a node with metadata admits requests');
    if (namespace instanceof KvError) {
      this.#end(running, namespace);
      return;
    }
    const { fallback } = request;
    if (!running.isForwarded) {
      const reason = isDirectMode(namespace.mode, request)
        ? (fallback?.reason ?? 'client')
        : 'mode';
      this.#metrics.indirect[reason].inc();
      this.#meter.coordinated(reason);
    }
    if (fallback?.isCounted !== true) running.heat = this.#sketch.count(running);
    const sizeBytes = sizeOfRequest(request);
    const excess = this.#admission.admit(running, namespace, sizeBytes);
    if (excess !== undefined) {
      this.#end(running, excess);
      return;
    }
    const holder = holderOf(running.heat);
    const release = (result: ClientResult | KvError): void => {
      this.#admission.release(holder, sizeBytes);
      if (result instanceof KvError) this.#noteSilence(running, result);
      if (result instanceof KvError && result.code === 'KV_SUPERSEDED' && !running.isForwarded)
        this.#context.limiter.refund(namespace, request.key, this.#parts.clock.monotonicMs());
      this.#end(running, result);
    };
    this.#dispatch(running, namespace, release);
  }

  /** A replica that never replies leaves no wait of its own. */
  #noteSilence({ request, startMs }: RunningOperation, error: KvError): void {
    const node = silentReplicas(error);
    const endMs = this.#parts.clock.monotonicMs();
    const { waits } = this.#context.router.monitor;
    if (node !== '') waits.note(request.key, { kind: 'no-reply', node, startMs, endMs });
  }

  /** Checks values from a backup like puts, and charges their bytes while `write` runs. @throws KvError */
  async admitRestored(
    {
      namespace,
      values,
    }: { readonly namespace: Namespace; readonly values: readonly RestoredValue[] },
    remainingMs: number,
    write: () => Promise<void>,
  ): Promise<void> {
    const { budget } = this.#parts;
    let sizeBytes = 0;
    for (const value of values) {
      // Validate with the default level, because a serial namespace refuses `each-quorum`.
      // A backup may hold values that were written under any value limit.
      const put = restoredPut(namespace, value, '');
      const refusal = this.#validator.refusalOf(put, remainingMs, SETTINGS['value-limit'].max);
      if (refusal !== undefined) throw refusal;
      sizeBytes += sizeOfRequest(put);
    }
    if (!budget.admit(sizeBytes)) throw budget.overloaded('this node');
    await write().finally(() => budget.release(sizeBytes));
  }

  /**
   * Writes an admitted record from a backup to a quorum in each data centre, so that every later
   * quorum read or serial read finds it. Resolves to the error if that fails.
   */
  restore(
    namespace: Namespace,
    { key, record }: { readonly key: Uint8Array; readonly record: StoredRecord },
    deadlineMs: number,
  ): Promise<KvError | undefined> {
    return new Promise((done) => {
      new WriteOperation(this.#context, this.#handoff, {
        request: restoredPut(namespace, { key, value: record.value }, 'each-quorum'),
        deadlineMs,
        trace: undefined,
        assigned: record,
        restoresInto: namespace.id,
        done: (result) => done(result instanceof KvError ? result : undefined),
      }).start();
    });
  }

  /** Reads that clients have sent to this node since startup. */
  clientReads(): number {
    return this.#clientReads;
  }

  /** Rates and latencies of client reads and writes over the last 5 seconds. */
  stats(): { readonly reads: OperationView; readonly writes: OperationView } {
    return { reads: this.#reads.view(), writes: this.#writes.view() };
  }

  /**
   * Queries each replica of a key directly and returns the results by node id. A replica that times
   * out is reported as failed.
   * @throws KvError KV_NOT_READY, or KV_NAMESPACE_UNKNOWN for an unknown namespace
   */
  async inspect(
    key: Uint8Array,
    options: { readonly namespace: string; readonly remainingMs: number },
  ): Promise<ReadonlyMap<NodeId, Inspection>> {
    const plans = this.#currentPlans();
    if (plans === undefined) throw notJoined();
    const namespace = plans.namespace(options.namespace);
    if (namespace instanceof KvError) throw namespace;
    const plan = plans.planFor(namespace, tokenOf(key));
    return await inspectCopies(this.#context, { plan, key, remainingMs: options.remainingMs });
  }

  /** Starts healing a corrupt record that another node service found. */
  reportCorrupt(copy: CorruptCopy): void {
    this.#context.reportCorrupt(copy);
  }

  /**
   * Cancels the timers of running operations and stores hints for unconfirmed writes. Called at
   * shutdown.
   */
  close(): void {
    this.#readFlights.close();
    this.#writeFlights.close();
    this.#handoff.close();
    this.#context.timers.close();
  }

  /** Starts a validated request with the protocol of its namespace's mode. */
  #dispatch(running: RunningOperation, namespace: Namespace, done: Done): void {
    const { request } = running;
    switch (namespace.mode) {
      case 'serial':
        this.#followCaller(request);
        if (this.#parts.serial !== undefined)
          this.#parts.serial().execute(namespace, running, done);
        else done(new KvError('KV_WRONG_MODE', 'this node cannot serve serial namespaces'));
        return;
      case 'lww':
        if (request.kind === 'put' || request.kind === 'delete')
          this.#write(running, request, done);
        else this.#read(running, done);
        return;
      case 'siblings':
        if (request.kind === 'put' || request.kind === 'delete')
          new SiblingWriteOperation(
            this.#context,
            this.#handoff,
            this.#buildWriteTask(running, request, done),
          ).start();
        else this.#read(running, done);
        return;
    }
  }

  /**
   * Orders a serial write after everything that its caller has seen, which the caller's version is
   * above. A backup's cut relies on that: see `node/backup/CUT.md`. The clock follows only up to half
   * the skew limit, because slower nodes merge it, and issue no versions beyond the limit.
   */
  #followCaller(request: ClientRequest): void {
    const { hlc, metadata } = this.#parts;
    const stamp = isWrite(request) ? request.version : undefined;
    if (stamp === undefined || !hlc.isCompared()) return;
    const { clockSkewMaxMs } = joinedView(metadata).metadata.settings;
    const maxMs = Math.floor(hlc.versionMs() + clockSkewMaxMs / 2);
    hlc.observe(stamp.ms < maxMs ? stamp : { ms: maxMs, logical: 0 });
  }

  #write(running: RunningOperation, request: WriteClientRequest, done: Done): void {
    const task = this.#buildWriteTask(running, request, done);
    if (sharesFlights(running) && this.#writeFlights.join(task)) return;
    new WriteOperation(this.#context, this.#handoff, task).start();
  }

  #buildWriteTask(running: RunningOperation, request: WriteClientRequest, done: Done): WriteTask {
    const { token, deadlineMs, trace } = running;
    return {
      request,
      token,
      deadlineMs,
      trace,
      done: (result) => {
        done(result instanceof KvError ? result : this.#buildWriteResult(running, result));
      },
    };
  }

  #buildWriteResult(
    running: RunningOperation,
    { version, acks, warnings, route, context, overwrittenBy, isHot }: WriteResult,
  ): ClientResult {
    const written = withWarnings(
      {
        kind: 'written',
        version,
        acks,
        coordinator: this.#ownName(),
        tookMs: this.#tookMs(running),
        warnings: [],
        context,
        trace: this.#finishTrace(running, { route, readRepair: 'none' }),
      },
      warnings,
    );
    if (isHot === undefined) return written;
    return overwrittenBy ? { isHot, overwrittenBy, ...written } : { isHot, ...written };
  }

  #read(running: RunningOperation, done: Done): void {
    const { request, token, deadlineMs, trace } = running;
    const { namespace, key, level } = request;
    const wantsRecord = request.kind === 'get';
    const task: ReadTask = {
      parameters: { namespace, key, level, wantsRecord, exclude: [] },
      token,
      deadlineMs,
      trace,
      done: (result) => {
        done(result instanceof KvError ? result : this.#buildMarkedRead(running, result));
      },
    };
    if (sharesFlights(running)) this.#readFlights.join(task);
    else new ReadOperation(this.#context, task).start();
  }

  /** Builds the result of a read, and marks it if clients should spread the key's reads. */
  #buildMarkedRead(running: RunningOperation, result: ReadResult): ClientResult | KvError {
    const read = this.#buildReadResult(running, result);
    const { heat } = running;
    if (heat === undefined || read instanceof KvError || read.kind !== 'read') return read;
    if (!this.#readFlights.needsSpreading(heat, result.route)) return read;
    this.#metrics.spreadReplies.inc();
    return { isHot: true, ...read };
  }

  #buildReadResult(running: RunningOperation, result: ReadResult): ClientResult | KvError {
    const { found, digest, record, route, repaired, siblings } = result;
    const readRepair =
      repaired.length === 0 ? 'none' : `repaired ${repaired.join(', ')} before answering`;
    const read: ClientResult = {
      kind: 'read',
      found,
      value: found && running.request.kind === 'get' ? record?.value : undefined,
      version: digest?.version,
      expiresAtMs: digest?.expiresAtMs,
      coordinator: this.#ownName(),
      tookMs: this.#tookMs(running),
      trace: this.#finishTrace(running, { route, readRepair }),
    };
    if (siblings === undefined) return this.#addCacheFields(running.request, read, result);
    if (running.request.kind !== 'get') return withSiblings(read, siblings, false);
    return oversizedError(record?.encoded) ?? withSiblings(read, siblings, true);
  }

  /**
   * Adds the etag and the remaining lifetime, if the request came through a cache. An expired value
   * gets the etag of a missing key.
   */
  #addCacheFields(
    request: ClientRequest,
    read: Extract<ClientResult, { readonly kind: 'read' }>,
    { found, digest, route }: ReadResult,
  ): ClientResult {
    if (request.kind !== 'get' && request.kind !== 'exists') return read;
    if (request.maxStaleMs === undefined && request.etag === undefined) return read;
    const live = found ? digest : undefined;
    const lifeMs =
      live?.expiresAtMs === undefined
        ? undefined
        : Math.max(0, Math.floor(live.expiresAtMs - this.#parts.expiry.latestMs()));
    return withEtag({ ageMs: 0, lifeMs, ...read }, etagOf(route.namespace.id, live), request.etag);
  }

  #finishTrace(
    { request, trace }: RunningOperation,
    { route, readRepair }: { readonly route: ReadResult['route']; readonly readRepair: string },
  ): ReturnType<TraceRecorder['finish']> | undefined {
    const { plan, requirement } = route;
    return trace?.finish({
      operation: request.kind,
      coordinator: this.#ownName(),
      coordinatorIsReplica: plan.replicas.some(({ nodeId }) => nodeId === this.#parts.ownId),
      level: requirement.level,
      needed: neededIn(requirement),
      replicas: plan.replicas.length,
      outcome: 'ok',
      readRepair,
    });
  }

  #end(running: RunningOperation, result: ClientResult | KvError): void {
    const { request, done } = running;
    const error = result instanceof KvError ? result : undefined;
    if (error === undefined && request.fallback?.isCounted === true) {
      done(result);
      return;
    }
    const endMs = this.#parts.clock.monotonicMs();
    const tookMs = request.direct?.waitedMs ?? this.#tookMs(running, endMs);
    const outcome = error?.code ?? 'ok';
    this.#metrics.ended(request, outcome, tookMs);
    const resultBytes = result instanceof KvError ? 0 : (resultValueBytes(result) ?? 0);
    const isCounted = isTraffic(outcome) && !running.isForwarded;
    if (isCounted) {
      this.#meter.operated(isWrite(request), tookMs, resultBytes + payloadBytes(request));
      if ((running.heat?.tag ?? running.heat)?.isHot === true) this.#meter.add('hot');
    }
    if (!running.isForwarded) {
      if (error !== undefined) this.#meter.failed(error);
      if (!isWrite(request)) this.#clientReads += 1;
      this.#metrics.byNamespace.count(request.kind, request, outcome);
      this.#metrics.errorBudget.count(error, endMs - tookMs, endMs);
    }
    if (outcome === 'ok') this.#context.hedging.refill();
    if (error === undefined) this.#sketch.countResult(running, resultBytes);
    const stats = isWrite(request) ? this.#writes : this.#reads;
    if (isCounted) stats.record(endMs, tookMs);
    done(result);
  }

  #currentPlans(): ReplicaPlanCache | undefined {
    const view = this.#parts.metadata.current();
    if (view === undefined) return undefined;
    if (this.#plans?.view !== view) this.#plans = new ReplicaPlanCache(view, this.#parts.ownId);
    return this.#plans;
  }

  #ownName(): string {
    return this.#context.router.nameOf(this.#parts.ownId);
  }

  /** Includes the time of a direct attempt before this one. */
  #tookMs({ startMs, request }: RunningOperation, nowMs = this.#parts.clock.monotonicMs()): number {
    return nowMs - startMs + (request.fallback?.lostMs ?? 0);
  }
}

/** A traced operation runs alone, so that its trace shows its own steps. */
function sharesFlights({ heat, trace }: RunningOperation): boolean {
  return heat?.isHot === true && trace === undefined;
}

function restoredPut(
  { name: namespace }: Namespace,
  { key, value }: RestoredValue,
  level: string,
): WriteClientRequest {
  return {
    kind: 'put',
    namespace,
    key,
    value,
    level,
    ttlMs: undefined,
    version: undefined,
    trace: false,
  };
}
