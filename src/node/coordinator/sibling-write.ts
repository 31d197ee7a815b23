import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { AssignRequest, DataReply } from '../../core/messages.js';
import { tokenOf } from '../../core/ring/token.js';
import { decodeContext, encodeContext } from '../../core/siblings/context.js';
import { encodeSiblingWrite, setOf } from '../../core/siblings/set-codec.js';
import { dotOfRequest, visibleValues, type SiblingWrite } from '../../core/siblings/sibling-set.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import type { StoredRecord } from '../../core/version/record.js';
import { expiryOfPut } from '../../core/version/time-to-live.js';
import { formatVersion, type Version } from '../../core/version/version.js';
import { hex32, utf8Encode } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';
import { hash64 } from '../../stdx/hash64.js';
import { MERGE_ADVICE, SIBLING_LIMITS } from '../../store/api/access.js';
import { describeReports } from '../routing/explain.js';
import type { Waiter } from '../routing/hedging.js';
import {
  observeReply,
  outcomesOf,
  type AttemptProgress,
  type OperationContext,
  type TimedReply,
} from '../routing/operation-context.js';
import { OperationTimer, type TimedOperation } from '../routing/operation-timers.js';
import {
  provesNotApplied,
  reportOutcomes,
  type ReplicaOutcome,
} from '../routing/replica-outcome.js';
import { findRoute, type Route } from '../routing/route.js';
import type { HintedHandoff } from './hinted-handoff.js';
import { noteOfRead, verifyReply } from './read.js';
import type { WriteResult, WriteTask } from './write-task.js';
import { issue, WriteOperation } from './write.js';

/**
 * How long an owner may take to assign a dot before the next one is asked too. This is far longer
 * than a hedge waits, because asking twice has a price: the first owner's copy of the value can
 * come back after the set has forgotten the request's id.
 */
const SLOW_OWNER_MS = 250;
/** Refusals that concern the write itself, so asking another owner is pointless. */
const FINAL_REFUSALS = [
  'KV_TOO_MANY_SIBLINGS',
  'KV_CONTEXT_INVALID',
  'KV_VALUE_TOO_LARGE',
] as const;
const REQUEST_HASH_KEY = { hi: 0x6b762d72, lo: 0x65717374 };

/** One search for an owner that assigns the dot, using one route. */
interface Attempt extends AttemptProgress {
  readonly route: Route;
  readonly dataKey: Uint8Array;
  readonly write: SiblingWrite;
  readonly request: AssignRequest;
  /** The owners still to ask, best first. */
  readonly untried: number[];
  readonly sentAtMs: (number | undefined)[];
  readonly replies: (TimedReply | undefined)[];
  /** The set from the owner that was asked last, among those that have assigned a dot. */
  assigned?: { readonly record: StoredRecord; readonly sentAtMs: number };
}

/**
 * Coordinates a put or delete in a `siblings` namespace.
 *
 * One owner assigns the dot, syncs and returns its whole set. The set is then replicated like any
 * write, with the same levels, fencing and hints. If the owner fails or is slow, the next one is
 * asked. Both may assign a dot, but readers recognise the request id and see the value once,
 * under the newest dot. The put must return that version. So an owner assigns no dot once the next
 * has been asked, and the coordinator waits for the last one's response.
 */
export class SiblingWriteOperation implements TimedOperation, Waiter {
  readonly requestKind = 'write';
  readonly #context: OperationContext;
  readonly #handoff: HintedHandoff;
  readonly #task: WriteTask;
  readonly #timer = new OperationTimer(this);
  /** Identifies the write to its owners. A replan keeps it, so that readers see the value once. */
  #id: Version | undefined;
  #attempt: Attempt | undefined;
  /** When to ask the next owner, or to give up, in monotonic time. */
  #nextOwnerAtMs = 0;
  /** An owner that was asked may have stored the write, so a failure has an unknown outcome. */
  #mayApply = false;
  #replans = 0;
  /** The write has failed, or has a dot and is being replicated. */
  #isOver = false;

  constructor(context: OperationContext, handoff: HintedHandoff, task: WriteTask) {
    this.#context = context;
    this.#handoff = handoff;
    this.#task = task;
    this.#id = task.request.version;
  }

  get key(): Uint8Array {
    return this.#task.request.key;
  }

  start(): void {
    const { namespace, level, key } = this.#task.request;
    const query = { operation: 'write', namespace, token: tokenOf(key), level } as const;
    const route = findRoute(this.#context, query);
    const attempt = route instanceof KvError ? route : this.#begin(route);
    if (attempt instanceof KvError) this.#fail(attempt);
    else if (attempt.route.planCache.view.metadata.opened) {
      this.#attempt = attempt;
      this.#sendNext(attempt);
    } else this.#startAfter(this.#context.metadata.open(this.#remainingMs()));
  }

  /** Fires when an owner is slow or the deadline has passed. */
  onTimer(): void {
    const attempt = this.#attempt;
    if (attempt === undefined) {
      const message = 'write timeout: the cluster metadata did not arrive in time';
      this.#fail(new KvError('KV_WRITE_TIMEOUT', message));
      return;
    }
    const { hedging, clock } = this.#context;
    const { trace } = this.#task;
    // This write keeps waiting for a late owner, but the next ones avoid it.
    const { nextMs } = hedging.evaluate(attempt, this, trace ? [trace] : []);
    if (clock.monotonicMs() < this.#nextOwnerAtMs)
      this.#context.timers.set(this.#timer, Math.min(this.#nextOwnerAtMs, nextMs));
    else if (attempt.assigned === undefined) this.#sendNext(attempt);
    else this.#replicate(attempt, attempt.assigned.record);
  }

  isAwaited(replica: number): boolean {
    return this.#attempt !== undefined && isPending(this.#attempt, replica);
  }

  hasSpare(): boolean {
    return false;
  }

  #begin(route: Route): Attempt | KvError {
    const { plan, alive } = route;
    const { epoch, namespace, replicas, move } = plan;
    const { key } = this.#task.request;
    if (route.namespace.mode !== 'siblings')
      return new KvError('KV_EPOCH_CHANGED', 'the namespace was recreated during the write; retry');
    const dataKey = encodeDataKey({ namespace, token: tokenOf(key), key });
    const write = this.#writeOf(route, dataKey);
    if (write instanceof KvError) return write;
    // An owner that is still receiving the range cannot enforce the limits, so it is asked only
    // if all complete owners are dead and forgotten.
    const order = this.#context.router.orderOf(route, 'write');
    const complete = order.filter((replica) => move?.[move.reads].includes(replica) !== false);
    return {
      route,
      plan,
      alive,
      dataKey,
      write,
      request: {
        kind: 'assign',
        epoch,
        namespace,
        key,
        write: encodeSiblingWrite(write),
        expiresAtMs: write.expiresAtMs,
      },
      untried: complete.length > 0 ? complete : [...order],
      sentAtMs: replicas.map(() => undefined),
      replies: replicas.map(() => undefined),
    };
  }

  #writeOf({ namespace, planCache }: Route, dataKey: Uint8Array): SiblingWrite | KvError {
    const { request } = this.#task;
    const { hlc } = this.#context;
    const context = request.context === undefined ? [] : decodeContext(dataKey, request.context);
    if (context instanceof KvError) return context;
    // Owners refuse a context with a future dot too, but the client would learn that only after
    // retries. A real dot is at most three skew limits ahead: it is within one of its owner's
    // clock, and that clock and this one are each within one of their peers'.
    const latestMs = hlc.versionMs() + 3 * planCache.view.metadata.settings.clockSkewMaxMs;
    if (context.some(({ ms }) => ms > latestMs))
      return new KvError(
        'KV_CLOCK_SKEW',
        "the context is far ahead of this node's clock; check the clocks, then read the key again",
      );

    const id = this.#id ?? issue(hlc, 'order');
    if (id instanceof KvError) return id;
    this.#id = id;
    const isPut = request.kind === 'put';
    // Other content under the same id is another write, not a retry.
    const content = [request.context && crc32c(request.context), isPut && crc32c(request.value)];
    const { hi, lo } = hash64(utf8Encode([formatVersion(id), ...content].join()), REQUEST_HASH_KEY);
    return {
      request: hex32(hi) + hex32(lo),
      context,
      value: isPut ? request.value : undefined,
      ...this.#lifetime(namespace.defaultTtlMs),
    };
  }

  #lifetime(defaultTtlMs: number | undefined): Pick<SiblingWrite, 'ttlMs' | 'expiresAtMs'> {
    const { request } = this.#task;
    if (request.kind !== 'put') return { ttlMs: undefined };
    if (request.expiresAtMs === undefined) return { ttlMs: request.ttlMs ?? defaultTtlMs };
    return { ttlMs: undefined, expiresAtMs: expiryOfPut(request, undefined, this.#context) };
  }

  #sendNext(attempt: Attempt): void {
    const { timers, clock, hedging } = this.#context;
    const { deadlineMs } = this.#task;
    const timedOut = this.#remainingMs() <= 0;
    const replica = timedOut ? undefined : attempt.untried.shift();
    if (replica !== undefined) {
      const nowMs = clock.monotonicMs();
      const isLast = attempt.untried.length === 0 || attempt.sentAtMs[replica] !== undefined;
      this.#nextOwnerAtMs = Math.min(deadlineMs, nowMs + SLOW_OWNER_MS);
      attempt.sentAtMs[replica] = nowMs;
      attempt.replies[replica] = undefined;
      timers.set(this.#timer, Math.min(this.#nextOwnerAtMs, hedging.lateAtMs(attempt, this)));
      this.#send(attempt, replica, isLast ? 0 : Math.floor(deadlineMs - this.#nextOwnerAtMs));
    } else if (!timedOut && attempt.replies.some((_, i) => isPending(attempt, i))) {
      this.#nextOwnerAtMs = deadlineMs;
      timers.set(this.#timer, deadlineMs);
    } else this.#fail(noOwner(outcomesOf(this.#context, attempt), timedOut));
  }

  #send(attempt: Attempt, replica: number, reservedMs: number): void {
    const { router, clock, reportCorrupt } = this.#context;
    const { trace } = this.#task;
    const { route, dataKey } = attempt;
    const request = { reservedMs: reservedMs || undefined, ...attempt.request };
    const sentAtMs = attempt.sentAtMs[replica]!;
    const { nodeId } = attempt.plan.replicas[replica]!;
    const step = trace?.begin(router.nameOf(nodeId), 'assign dot');
    router.send(nodeId, { request, remainingMs: this.#remainingMs() }, (reply) => {
      observeReply(this.#context, reply);
      if (reply.kind === 'corrupt')
        reportCorrupt({ namespace: route.namespace.name, key: request.key, nodeId });
      if (attempt !== this.#attempt) return;
      // Keep the unverified reply: a set that was damaged in transit has still been stored.
      attempt.replies[replica] = { reply, atMs: clock.monotonicMs() };
      const verified = verifyReply(dataKey, reply);
      if (step !== undefined) trace?.end(step, noteOfRead(verified));
      const { record } = verified;
      if (record !== undefined && sentAtMs >= (attempt.assigned?.sentAtMs ?? sentAtMs))
        attempt.assigned = { record, sentAtMs };
      if (attempt.assigned !== undefined) this.#onAssigned(attempt, attempt.assigned);
      else if (reservedMs > 0 && isRefusedAsLate(reply, clock.monotonicMs() - sentAtMs))
        this.#onLate(attempt, replica);
      else this.#onRefusal(attempt, reply);
    });
  }

  /** Waits for an owner that was asked later, but leaves half of the time for the replication. */
  #onAssigned(attempt: Attempt, { record, sentAtMs }: NonNullable<Attempt['assigned']>): void {
    if (!attempt.sentAtMs.some((ms = 0, i) => ms > sentAtMs && isPending(attempt, i))) {
      this.#replicate(attempt, record);
      return;
    }
    this.#nextOwnerAtMs = this.#task.deadlineMs - this.#remainingMs() / 2;
    this.#context.timers.set(this.#timer, this.#nextOwnerAtMs);
  }

  /** The owner works, so it gets another turn if the others do not respond. */
  #onLate(attempt: Attempt, replica: number): void {
    attempt.untried.push(replica);
    const isAwaiting = attempt.replies.some((_, i) => isPending(attempt, i));
    if (!isAwaiting || this.#nextOwnerAtMs === this.#task.deadlineMs) this.#sendNext(attempt);
  }

  #onRefusal(attempt: Attempt, reply: DataReply): void {
    const final = finalRefusal(reply);
    if (final !== undefined) this.#fail(final);
    else if (reply.kind !== 'fenced') this.#sendNext(attempt);
    else if (this.#replans === LIMITS.replans) {
      const message = `the placement changed ${LIMITS.replans} times during the write`;
      this.#fail(new KvError('KV_EPOCH_CHANGED', message));
    } else {
      this.#retire();
      this.#replans += 1;
      this.#context.metrics.replans.inc();
      this.#startAfter(this.#context.metadata.catchUp(reply.epoch, this.#remainingMs()));
    }
  }

  #startAfter(metadata: Promise<unknown>): void {
    this.#context.timers.set(this.#timer, this.#task.deadlineMs);
    void metadata.then(
      () => {
        if (!this.#isOver) this.start();
      },
      (error: unknown) => {
        this.#fail(expected(error));
      },
    );
  }

  #replicate(attempt: Attempt, record: StoredRecord): void {
    this.#stop();
    const { request, deadlineMs, trace, done } = this.#task;
    new WriteOperation(this.#context, this.#handoff, {
      request,
      deadlineMs,
      trace,
      assigned: record,
      done: (result) => {
        done(result instanceof KvError ? result : resultOf(attempt, record, result));
      },
    }).start();
  }

  #retire(): void {
    if (this.#attempt === undefined) return;
    this.#mayApply ||= !outcomesOf(this.#context, this.#attempt).every(provesUnassigned);
    this.#attempt = undefined;
  }

  #fail(error: KvError): void {
    if (this.#isOver) return;
    this.#retire();
    this.#stop();
    const { message, replicas, hints } = error;
    const unknown = { outcome: 'unknown', replicas, hints, cause: error } as const;
    this.#task.done(
      this.#mayApply
        ? new KvError('KV_WRITE_TIMEOUT', `${message}; the write may still apply`, unknown)
        : error,
    );
  }

  #stop(): void {
    this.#isOver = true;
    this.#attempt = undefined;
    this.#context.timers.cancel(this.#timer);
  }

  #remainingMs(): number {
    return this.#task.deadlineMs - this.#context.clock.monotonicMs();
  }
}

function isPending({ sentAtMs, replies }: Attempt, replica: number): boolean {
  return sentAtMs[replica] !== undefined && replies[replica] === undefined;
}

function isRefusedAsLate(reply: DataReply, tookMs: number): boolean {
  return reply.kind === 'failed' && reply.code === 'KV_OVERLOADED' && tookMs >= SLOW_OWNER_MS;
}

function finalRefusal(reply: DataReply): KvError | undefined {
  if (reply.kind !== 'failed') return undefined;
  const code = FINAL_REFUSALS.find((one) => one === reply.code);
  return code && new KvError(code, reply.message);
}

function codeOf(outcome: ReplicaOutcome): string | undefined {
  return outcome.kind === 'replied' && outcome.reply.kind === 'failed'
    ? outcome.reply.code
    : undefined;
}

function provesUnassigned(outcome: ReplicaOutcome): boolean {
  return (
    provesNotApplied(outcome) ||
    [...FINAL_REFUSALS, 'KV_CLOCK_SKEW'].includes(codeOf(outcome) ?? '')
  );
}

function noOwner(outcomes: readonly ReplicaOutcome[], timedOut: boolean): KvError {
  const replicas = reportOutcomes(outcomes, timedOut);
  const codes = outcomes.map(codeOf);
  const cause = (['KV_OVERLOADED', 'KV_DISK_FULL'] as const).find((code) => codes.includes(code));
  const brief = 'no replica confirmed';
  return new KvError(
    timedOut ? 'KV_WRITE_TIMEOUT' : (cause ?? 'KV_UNAVAILABLE'),
    `write ${timedOut ? 'timeout' : 'failed'}: ${brief} (${describeReports(replicas)})`,
    { brief, replicas, hints: ['kv status'] },
  );
}

function resultOf(
  { write, dataKey }: Attempt,
  record: StoredRecord,
  { acks, route, warnings }: WriteResult,
): WriteResult {
  const set = setOf(record);
  const count = visibleValues(set, 0).length;
  const message = `the key has ${count} siblings, and the limit is ${SIBLING_LIMITS.values}; ${MERGE_ADVICE}`;
  // The set's clock covers all its values, and a write with that context replaces them. The client
  // gets it only if the set holds no value but its own, or it would overwrite unseen ones.
  const knowsAll = set.values.every(({ request }) => request === write.request);
  return {
    version: dotOfRequest(set, write.request) ?? record.version,
    acks,
    route,
    warnings:
      count >= SIBLING_LIMITS.warnValues
        ? [...warnings, { code: 'KV_SIBLINGS', message }]
        : warnings,
    context: knowsAll ? encodeContext(dataKey, set.clock) : undefined,
  };
}
