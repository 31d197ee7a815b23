import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { DataReply, ReadRequest, RecordDigest } from '../../core/messages.js';
import { tokenOf } from '../../core/ring/token.js';
import {
  lastExpiryMs,
  siblingViewOf,
  unionOf,
  type SiblingView,
} from '../../core/siblings/sibling-read.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import { effectiveView, expiredFormerly } from '../../core/version/expiry.js';
import { reconcile } from '../../core/version/reconcile.js';
import { decodeRecord, digestOf, isSetRecord } from '../../core/version/record-codec.js';
import type { StoredRecord } from '../../core/version/record.js';
import { formatVersion } from '../../core/version/version.js';
import { assert } from '../../stdx/assert.js';
import { formatDuration } from '../../stdx/duration.js';
import { filled, mapped } from '../../stdx/filled.js';
import type { Waiter } from '../routing/hedging.js';
import {
  observeReply,
  outcomesOf,
  traceSkipped,
  type AttemptProgress,
  type OperationContext,
  type TimedReply,
} from '../routing/operation-context.js';
import { OperationTimer, type TimedOperation } from '../routing/operation-timers.js';
import { needsOne, requirementWith, withNeighbours } from '../routing/requirement.js';
import { findRoute, newerPlacement, type Route } from '../routing/route.js';
import type { TraceRecorder } from '../routing/trace-recorder.js';
import { explainFailedRead, explainFailedWriteBack } from './read-failure.js';
import { ReadQuorum, type ReplicaRead, type ReadToSend } from './read-quorum.js';
import {
  expiryWatermarkOf,
  expiryWriteBack,
  ReadRepair,
  repairWriteBack,
  type WriteBack,
} from './read-repair.js';
import { uncomparedExpiryMs } from './uncompared-expiry.js';

/** The parameters of a read. */
interface ReadParameters {
  readonly namespace: string;
  readonly key: Uint8Array;
  readonly level: string;
  /** False for `exists`, where matching digests are enough. */
  readonly wantsRecord: boolean;
  /** Replicas to skip because their records are known to be corrupt. */
  readonly exclude: readonly string[];
  /** A node that must be among those that reply, if it is a replica. */
  readonly include?: string | undefined;
}

/** The record that enough replicas agree on. */
interface AgreedRecord {
  readonly digest: RecordDigest | undefined;
  /** Undefined if there is no record, or only the digest was requested. */
  readonly record: StoredRecord | undefined;
  /** Names of the replicas that read repair updated before the response. */
  readonly repaired: readonly string[];
}

/** The outcome of a read. */
export interface ReadResult extends AgreedRecord {
  /** False if the key is missing, deleted or expired. */
  readonly found: boolean;
  /** Set in a `siblings` namespace. */
  readonly siblings?: SiblingView | undefined;
  readonly route: Route;
}

/** One attempt at a read, using one route. */
interface ReadAttempt extends AttemptProgress {
  readonly route: Route;
  readonly key: Uint8Array;
  readonly dataKey: Uint8Array;
  readonly quorum: ReadQuorum;
  /** Candidate replicas, best first. */
  readonly order: readonly number[];
  readonly sentAtMs: (number | undefined)[];
  readonly replies: (TimedReply | undefined)[];
  /** The records received, indexed by plan position. */
  readonly records: (StoredRecord | undefined)[];
}

export interface ReadTask {
  readonly parameters: ReadParameters;
  /** The token of the key, if the caller knows it. */
  readonly token?: number | undefined;
  /** Set for a hot key, so that its replicas take turns. */
  readonly turn?: number | undefined;
  /** Monotonic time. */
  readonly deadlineMs: number;
  readonly trace: TraceRecorder | undefined;
  /** Called exactly once. */
  readonly done: (result: ReadResult | KvError) => void;
}

/**
 * Coordinates one read, from planning to response.
 *
 * It requests the record from the best replica and digests from as many others as the level needs.
 * It replaces a failed or slow replica with another. On a mismatch, it writes the newest record to
 * enough replicas to meet the level before responding, so no later read at that level returns an
 * older version. For a moving key, the write-back must meet the level among both old and new
 * owners.
 */
export class ReadOperation implements TimedOperation, Waiter {
  readonly requestKind = 'read';
  readonly key: Uint8Array;
  readonly hedgesAtOnce: boolean;
  readonly #context: OperationContext;
  readonly #task: ReadTask;
  readonly #timer = new OperationTimer(this);
  readonly #token: number;
  #attempt: ReadAttempt | undefined;
  #readRepair: ReadRepair | undefined;
  #advancing = false;
  /** Requests sent so far. */
  #sent = 0;
  #isHedged = false;
  #replans = 0;
  #finished = false;

  constructor(context: OperationContext, task: ReadTask) {
    this.#context = context;
    this.#task = task;
    this.key = task.parameters.key;
    this.#token = task.token ?? tokenOf(task.parameters.key);
    this.hedgesAtOnce = context.buggify('coordinator.early-silence');
  }

  start(): void {
    this.#plan();
  }

  /** Fires when a replica is slow or the deadline has passed. */
  onTimer(): void {
    const attempt = this.#attempt;
    // A write-back has its own timer for slow replicas.
    if (attempt === undefined || this.#readRepair !== undefined || this.#remainingMs() <= 0) {
      this.#fail();
      return;
    }
    const { hedging, metrics } = this.#context;
    const { trace } = this.#task;
    const { late, isHedge, nextMs } = hedging.evaluate(attempt, this, trace ? [trace] : []);
    this.#isHedged ||= isHedge;
    this.#wakeAt(nextMs);
    const sent = this.#sent;
    for (const replica of late) attempt.quorum.markLate(replica);
    this.#advance(attempt);
    if (this.#sent > sent) metrics.silentRetries.inc();
  }

  isAwaited(replica: number): boolean {
    return this.#attempt?.quorum.isAwaited(replica) === true;
  }

  hasSpare(): boolean {
    return this.#attempt?.quorum.hasSpare() === true;
  }

  #plan(): void {
    const { parameters } = this.#task;
    const { namespace, level } = parameters;
    const query = { operation: 'read', namespace, token: this.#token, level } as const;
    const found = findRoute(this.#context, query);
    if (found instanceof KvError) {
      this.#finish(found);
      return;
    }
    let route = parameters.exclude.length === 0 ? found : healingRoute(found, parameters.exclude);
    if (parameters.include !== undefined) route = routeThrough(route, parameters.include);
    const order = this.#orderOf(route);
    const attempt = beginReadAttempt(route, order, { parameters, token: this.#token });
    this.#attempt = attempt;
    traceSkipped(this.#context, this.#task.trace, {
      plan: route.plan,
      alive: route.alive,
      what: 'read',
    });
    if (this.#task.trace !== undefined) traceLate(this.#context, this.#task.trace, attempt);
    this.#advance(attempt);
    this.#context.router.sendTrials(route, parameters.key);
  }

  #orderOf(route: Route): readonly number[] {
    const order = this.#context.router.orderOf(route, 'read', this.#task.turn);
    const { exclude } = this.#task.parameters;
    if (exclude.length === 0) return order;
    return order.filter((replica) => !exclude.includes(route.plan.replicas[replica]!.nodeId));
  }

  /**
   * Runs all steps that are possible now. A synchronous reply is handled by the loop already
   * running.
   */
  #advance(attempt: ReadAttempt): void {
    if (this.#advancing) return;
    this.#advancing = true;
    const sent = this.#sent;
    while (attempt === this.#attempt && this.#readRepair === undefined && this.#step(attempt));
    this.#advancing = false;
    // A read that the local cache has answered needs no timer.
    if (this.#sent > sent && attempt === this.#attempt && this.#readRepair === undefined)
      this.#wakeAt(this.#context.hedging.lateAtMs(attempt, this));
  }

  /** Runs one step. Returns false if further progress needs a reply or a timer. */
  #step(attempt: ReadAttempt): boolean {
    const step = attempt.quorum.next();
    switch (step.kind) {
      case 'wait':
        return false;
      case 'send':
        for (const toSend of step.toSend) {
          if (attempt !== this.#attempt) break;
          this.#sent += 1;
          this.#send(attempt, toSend);
        }
        return true;
      case 'agreed':
        this.#countWin(attempt);
        this.#evaluateExpiry(attempt, agreementOf(attempt, step.from));
        return false;
      case 'differ':
        this.#countWin(attempt);
        this.#reconcile(attempt, step.newest);
        return false;
      case 'impossible':
        this.#fail();
        return false;
    }
  }

  /** Requests a record or digest from one replica and records the reply. */
  #send(attempt: ReadAttempt, { replica, mode }: ReadToSend): void {
    const context = this.#context;
    const { trace } = this.#task;
    const { router, clock, hlc } = context;
    const { plan, route } = attempt;
    const { nodeId } = plan.replicas[replica]!;
    const { epoch, namespace } = plan;
    const { key } = attempt;
    // Operators read at `all` to check and heal a key, so that level must see the disks.
    const skipsCache = route.requirement.level === 'all' || undefined;
    const request: ReadRequest = {
      kind: 'read',
      epoch,
      namespace,
      key,
      mode,
      stamp: hlc.read(),
      skipsCache,
      expiredMs: undefined,
      needsOne: needsOne(route.requirement) || undefined,
    };
    const nowMs = clock.monotonicMs();
    attempt.sentAtMs[replica] = nowMs;
    const what = mode === 'value' ? 'full read' : 'digest';
    const step = trace?.begin(router.nameOf(nodeId), what);
    router.send(nodeId, { request, remainingMs: this.#task.deadlineMs - nowMs, nowMs }, (reply) => {
      observeReply(context, reply);
      const verified = verifyReply(attempt.dataKey, reply);
      if (verified.reply.kind === 'corrupt')
        context.reportCorrupt({ namespace: route.namespace.name, key, nodeId });
      // The read may have finished, replanned, or moved on to write-back.
      if (attempt !== this.#attempt || this.#readRepair !== undefined) return;
      attempt.replies[replica] = { reply: verified.reply, atMs: clock.monotonicMs() };
      if (step !== undefined) trace?.end(step, noteOfRead(verified));
      this.#onReply(attempt, replica, verified);
    });
  }

  #onReply(attempt: ReadAttempt, replica: number, { reply, record }: VerifiedReply): void {
    if (reply.kind === 'fenced') {
      this.#replan(reply.epoch);
      return;
    }
    const replicaRead = replicaReadOf({ reply, record });
    if (replicaRead === undefined) attempt.quorum.lose(replica);
    else {
      attempt.records[replica] = record;
      attempt.quorum.recordReply(replica, replicaRead);
    }
    this.#advance(attempt);
  }

  #countWin({ quorum }: ReadAttempt): void {
    if (this.#isHedged && quorum.hasLate()) this.#context.hedging.countWin();
  }

  #reconcile(attempt: ReadAttempt, newest: readonly number[]): void {
    const { router, metrics } = this.#context;
    const record = winnerOf(attempt, newest);
    metrics.readRepairs.inc();
    const wins = isSetRecord(record)
      ? 'sibling sets merged'
      : `${formatVersion(record.version)} wins`;
    this.#task.trace?.note(router.nameOf(router.ownId), 'MISMATCH', wins);
    const repair = repairWriteBack(attempt, record, this.#task.parameters.key);
    this.#writeBack(attempt, repair, (taken) => {
      const repaired = mapped(taken, (i) => router.nameOf(attempt.plan.replicas[i]!.nodeId));
      this.#evaluateExpiry(attempt, { digest: digestOf(record), record, repaired });
    });
  }

  /** Evaluates expiry once, by this node's clock and the watermarks of the replicas that replied. */
  #evaluateExpiry(attempt: ReadAttempt, agreed: AgreedRecord): void {
    const { dataKey, route } = attempt;
    const { digest, record } = agreed;
    const mayExpire = digest?.expiresAtMs !== undefined && !digest.tombstone;
    // `nowMs` may be written back to the replicas. `ownMs` comes from a clock that no peer has
    // checked, so it only decides what this read shows.
    const nowMs = mayExpire ? expiryTimeOf(this.#context, attempt) : 0;
    const { hlc } = this.#context;
    const ownMs =
      mayExpire && !hlc.isCompared()
        ? uncomparedExpiryMs(hlc, { records: [digest], isAlone: isAlone(this.#context, attempt) })
        : 0;
    if (ownMs instanceof KvError) {
      this.#finish(ownMs);
      return;
    }
    const shownMs = Math.max(nowMs, ownMs);
    const formerMs = mayExpire ? this.#context.expiry.formerMs() : 0;
    if (route.namespace.mode === 'siblings') {
      const siblings = siblingViewOf(dataKey, record, { nowMs: shownMs, formerMs });
      const result = { found: siblings.values.length > 0, siblings, route, ...agreed };
      this.#respondAfter(attempt, result, lastExpiryMs(record, nowMs));
      return;
    }
    const found =
      digest !== undefined &&
      effectiveView(digest, shownMs) === 'found' &&
      !expiredFormerly(digest.version, digest.expiresAtMs, formerMs);
    const hasExpired = mayExpire && digest.expiresAtMs <= nowMs;
    this.#respondAfter(
      attempt,
      { found, route, ...agreed },
      hasExpired ? digest.expiresAtMs : undefined,
    );
  }

  /**
   * Responds after raising enough replicas' expiry watermarks to `expiredMs`, if that is set.
   * Otherwise a later read with a slower clock could return the value that this one hid.
   */
  #respondAfter(attempt: ReadAttempt, result: ReadResult, expiredMs: number | undefined): void {
    const clock =
      expiredMs === undefined
        ? undefined
        : expiryWriteBack(attempt, {
            expiredMs,
            key: attempt.key,
            stamp: this.#context.hlc.read(),
          });
    if (clock === undefined) this.#respond(attempt, result);
    else
      this.#writeBack(attempt, clock, () => {
        this.#respond(attempt, result);
      });
  }

  #writeBack(
    attempt: ReadAttempt,
    writeBack: WriteBack,
    onWrittenBack: (taken: readonly number[]) => void,
  ): void {
    const { deadlineMs, trace } = this.#task;
    this.#readRepair = new ReadRepair(this.#context, {
      attempt,
      writeBack,
      deadlineMs,
      trace,
      onEnd: (end) => {
        if (end.kind === 'fenced') this.#replan(end.epoch);
        else if (end.kind === 'written-back') onWrittenBack(end.taken);
        else this.#fail();
      },
    });
    this.#wakeAt(deadlineMs);
    this.#readRepair.start();
  }

  /**
   * Responds, or replans if the placement changed: the replies may have come from former owners.
   */
  #respond(attempt: ReadAttempt, result: ReadResult): void {
    const newer = newerPlacement(this.#context, attempt.route);
    if (newer === undefined) this.#finish(result);
    else this.#replan(newer);
  }

  #replan(epoch: number): void {
    if (this.#replans === LIMITS.replans) {
      const times = `${LIMITS.replans} times during the read`;
      this.#finish(new KvError('KV_EPOCH_CHANGED', `the placement changed ${times}; retry`));
      return;
    }
    this.#attempt = undefined;
    this.#readRepair?.cancel();
    this.#readRepair = undefined;
    this.#replans += 1;
    this.#context.metrics.replans.inc();
    this.#wakeAt(this.#task.deadlineMs);
    void this.#context.metadata.catchUp(epoch, this.#remainingMs()).then(
      () => {
        if (!this.#finished) this.#plan();
      },
      (error: unknown) => {
        this.#finish(expected(error));
      },
    );
  }

  #fail(): void {
    this.#finish(this.explain(this.#remainingMs() <= 0));
  }

  /** Builds the error for a caller that stops waiting now. */
  explain(timedOut: boolean): KvError {
    const attempt = this.#attempt;
    if (attempt === undefined) {
      const message = 'read timeout: the cluster metadata did not arrive in time';
      return new KvError('KV_READ_TIMEOUT', message);
    }
    const readRepair = this.#readRepair;
    const { route } = attempt;
    const failed = {
      route,
      requirement: readRepair === undefined ? route.requirement : route.writeBack,
      outcomes: readRepair?.outcomes() ?? outcomesOf(this.#context, attempt),
      timedOut,
    };
    return readRepair === undefined
      ? explainFailedRead(failed)
      : explainFailedWriteBack(readRepair.what, failed);
  }

  #finish(result: ReadResult | KvError): void {
    if (this.#finished) return;
    this.#finished = true;
    this.#attempt = undefined;
    this.#readRepair?.cancel();
    this.#context.timers.cancel(this.#timer);
    this.#task.done(result);
  }

  #wakeAt(atMs: number): void {
    this.#context.timers.set(this.#timer, Math.min(this.#task.deadlineMs, atMs));
  }

  /** Negative after the deadline. */
  #remainingMs(): number {
    return this.#task.deadlineMs - this.#context.clock.monotonicMs();
  }
}

function routeThrough(route: Route, nodeId: string): Route {
  const { plan, requirement } = route;
  const replica = plan.replicas.findIndex((one) => one.nodeId === nodeId);
  if (replica < 0) return route;
  // It comes first, so that the other groups count it before they recruit.
  const groups = [{ dc: undefined, needed: 1, members: [replica] }, ...requirement.groups];
  return { ...route, requirement: requirementWith(requirement.level, groups) };
}

function healingRoute(route: Route, corrupt: readonly string[]): Route {
  return { ...route, requirement: withNeighbours(route.requirement, route.plan, corrupt) };
}

/** Records in the trace which replicas rank last. */
function traceLate(
  { router, clock }: OperationContext,
  trace: TraceRecorder,
  { plan, order }: ReadAttempt,
): void {
  for (const replica of order) {
    const { nodeId } = plan.replicas[replica]!;
    const forMs = router.monitor.lateForMs(nodeId, 'read', clock.monotonicMs());
    if (forMs !== undefined)
      trace.note(router.nameOf(nodeId), 'ranks last', `late for ${formatDuration(forMs)}`);
  }
}

/** Creates the initial state of an attempt. */
function beginReadAttempt(
  route: Route,
  order: readonly number[],
  { parameters, token }: { readonly parameters: ReadParameters; readonly token: number },
): ReadAttempt {
  const { plan, alive, requirement, namespace } = route;
  const { key } = parameters;
  const merges = namespace.mode === 'siblings';
  // A digest does not tell which values of a set have expired.
  const wantsRecord = parameters.wantsRecord || merges;
  const replicas = plan.replicas.length;
  return {
    route,
    plan,
    alive,
    order,
    key,
    dataKey: encodeDataKey({ namespace: namespace.id, token, key }),
    quorum: new ReadQuorum({ requirement, order, wantsRecord, merges }, replicas),
    sentAtMs: filled(replicas, undefined),
    replies: filled(replicas, undefined),
    records: filled(replicas, undefined),
  };
}

/**
 * Builds the result of a read whose replies match. `from` is the replica that sent the record, if
 * any.
 */
function agreementOf(
  { order, quorum, records }: ReadAttempt,
  from: number | undefined,
): AgreedRecord {
  const replied = order.find((replica) => quorum.readOf(replica) !== undefined);
  assert(replied !== undefined, 'an agreement has at least one reply');
  return {
    digest: quorum.readOf(replied)?.digest,
    record: from === undefined ? undefined : records[from],
    repaired: mapped([], String),
  };
}

/** Picks the winning record among the replicas that hold the newest version, or merges their sets. */
function winnerOf(
  { records, route, dataKey }: ReadAttempt,
  newest: readonly number[],
): StoredRecord {
  if (route.namespace.mode === 'siblings')
    return unionOf(
      dataKey,
      newest.map((replica) => records[replica]),
    );
  let winner: StoredRecord | undefined;
  for (const replica of newest) winner = reconcile(winner, records[replica]);
  assert(winner !== undefined, 'a mismatch includes at least one record');
  return winner;
}

/** A reply after checksum verification, with its decoded record. */
export interface VerifiedReply {
  readonly reply: DataReply;
  readonly record: StoredRecord | undefined;
}

/**
 * Verifies the record again on the coordinator, so that corruption in transit never reaches a
 * client. A damaged record makes the reply `corrupt`. This also covers the record cache.
 */
export function verifyReply(dataKey: Uint8Array, reply: DataReply): VerifiedReply {
  if (reply.kind !== 'value' || reply.record === undefined) return { reply, record: undefined };
  const record = decodeRecord(dataKey, reply.record);
  if (record === 'corrupt') return { reply: { kind: 'corrupt' }, record: undefined };
  if (record === 'unknown-format') {
    const message = 'the record was written by a newer version of kv';
    return { reply: { kind: 'failed', code: 'KV_FORMAT_UNKNOWN', message }, record: undefined };
  }
  return { reply, record };
}

/** Extracts the read result from a verified reply; undefined if it has none. */
function replicaReadOf({ reply, record }: VerifiedReply): ReplicaRead | undefined {
  if (reply.kind === 'digest') return { digest: reply.digest, full: false };
  if (reply.kind !== 'value') return undefined;
  return { digest: record === undefined ? undefined : digestOf(record), full: true };
}

/** Summarises a verified reply for the trace. */
export function noteOfRead(verified: VerifiedReply): string {
  const { reply } = verified;
  const replicaRead = replicaReadOf(verified);
  if (replicaRead !== undefined)
    return replicaRead.digest === undefined ? 'missing' : formatVersion(replicaRead.digest.version);
  return reply.kind === 'failed' ? `${reply.code}: ${reply.message}` : reply.kind;
}

/** The time at which a read evaluates expiry. */
function expiryTimeOf({ expiry }: OperationContext, { replies }: ReadAttempt): number {
  return Math.max(
    expiry.earliestMs(),
    ...replies.map((one) => expiry.observe(expiryWatermarkOf(one?.reply))),
  );
}

/** Whether only the local replica replied. */
function isAlone({ router }: OperationContext, { plan, quorum }: ReadAttempt): boolean {
  return plan.replicas.every(
    ({ nodeId }, i) => nodeId === router.ownId || quorum.readOf(i) === undefined,
  );
}
