import { namesText } from '../../stdx/wording.js';
import { withClause, KvError } from '../errors.js';
import { isRejection } from '../latency/failures.js';
import { LIMITS } from '../limits.js';
import { attemptMsOf, isWrite, type ClientRequest } from '../operations.js';
import type { Stamp, Version } from '../version/version.js';
import { isFinalRefusal, withVersion } from './retried-write.js';
import {
  isLongDown,
  LAST_ATTEMPT_MS,
  RetrySchedule,
  type RetryDelay,
  type RetryRules,
} from './retry-schedule.js';

export interface RestampRules extends RetryRules {
  /** Returns undefined if the namespace's mode is not known. */
  readonly modeOf: (namespace: string) => string | undefined;
}

/** The times at which a decision is made. */
export interface RetryMoment {
  /** Monotonic. */
  readonly nowMs: number;
  readonly wallMs: number;
  /** How long the failed attempt took. */
  readonly tookMs: number;
  /** See `RetrySchedule.delayAfter`. */
  readonly spacingMs?: number;
}

/** What follows a failed attempt. `restamp` asks for a version above `above`, sent at once. */
export type RetryStep =
  | RetryDelay
  | { readonly kind: 'restamp'; readonly above: Stamp }
  | { readonly kind: 'give-up'; readonly error: KvError };

/**
 * After this many restamps, a write is taken to be losing to a rival that keeps writing the key.
 * Further restamps get a head start: see `withHeadStart`.
 */
const PLAIN_RESTAMPS = 2;
const DIRECT_CLAUSE = 'the write may have reached a replica directly';
/** A head start never takes a version further ahead than a clock may be without a warning. */
const HEAD_START_MAX_MS = 500;
/** The states in which a report shows no sign of a replica's life. */
const SILENT: ReadonlySet<string> = new Set([
  'down',
  'unreachable',
  'suspect',
  'no answer',
  'pending',
  'not asked',
]);

/**
 * The rules for retrying and restamping one operation, for the library, routers and Redis listeners.
 * It has no clock and sends nothing.
 *
 * - A retry keeps its version, so a late attempt loses to every later write.
 * - Only the issuer of a version restamps it, because only the issuer knows that the call is open.
 * - In `lww`, it does so even after an attempt without a reply. That attempt has a lower version
 *   than the one that is acknowledged. In the other modes the version identifies the request, so a
 *   new one could apply it twice, unless a final refusal has ruled out every copy of the old one.
 * - An outcome is `not_applied` only if every attempt said so.
 */
export class RetryState {
  readonly timeoutMs: number;
  /** The deadline on the monotonic clock. It is set when the first attempt is about to be sent. */
  deadlineMs = 0;
  /** True for a write that came without a version. This operation issues one, so it may restamp. */
  readonly ownsVersion: boolean;
  readonly #rules: RestampRules;
  #request: ClientRequest;
  /** Created at the first failure. */
  #schedule: RetrySchedule | undefined;
  #restamps = 0;
  /** The error of an attempt that may still be running, or may have been acknowledged. */
  #unknown: KvError | undefined;
  /** The error of a superseded attempt that some replica has stored or may still store. */
  #leftBehind: KvError | undefined;
  #direct: { readonly mayHaveApplied: boolean } | undefined;
  #lacksReplicas = false;
  /** The latest error that says what was wrong with the replicas. */
  #explanation: KvError | undefined;
  /** The replicas that some coordinator of this operation has reached. */
  #reached: Set<string> | undefined;

  constructor(rules: RestampRules, request: ClientRequest, timeoutMs: number) {
    this.#rules = rules;
    this.#request = request;
    this.timeoutMs = timeoutMs;
    this.ownsVersion = isWrite(request) && request.version === undefined;
  }

  /** The request for the next attempt. */
  get request(): ClientRequest {
    return this.#request;
  }

  /** Whether no failed attempt has an unknown outcome, so that none can still be acknowledged. */
  get isAnswered(): boolean {
    return this.#unknown === undefined;
  }

  /** Whether a failed attempt may have applied, or may still apply. */
  get mayHaveApplied(): boolean {
    return (
      (this.#unknown ?? this.#leftBehind) !== undefined || this.#direct?.mayHaveApplied === true
    );
  }

  /** Whether a coordinator has lacked replicas. */
  get lacksReplicas(): boolean {
    return this.#lacksReplicas;
  }

  get hasRoomForHedge(): boolean {
    return this.#schedule?.hasRoomFor(2) ?? true;
  }

  stamp(version: Version): void {
    if (isWrite(this.#request)) this.#request = withVersion(this.#request, version);
  }

  /** Makes nodes store even a refusal, so that no other attempt can apply after it. */
  markAsRetry(): void {
    if (this.#request.kind === 'transact') this.#request = { ...this.#request, isRetry: true };
  }

  /**
   * Corrects an error that calls a running replica long down. Its coordinator is cut off, so it
   * cannot tell how long the other nodes have lacked replicas, and the call must keep trying.
   * A router passes the corrected error on. `hasReplied` says whether a node has lately replied.
   */
  crossCheck(error: KvError, hasReplied: (node: string) => boolean): KvError {
    for (const { node, state } of error.replicas)
      if (!SILENT.has(state)) (this.#reached ??= new Set()).add(node);
    const running = error.replicas.filter(
      (one) => isLongDown(one) && (this.#reached?.has(one.node) === true || hasReplied(one.node)),
    );
    if (running.length === 0 || error.supersededBy !== undefined) return error;
    const names = namesText(running.map(({ node }) => node).sort());
    return withClause(error, `others have lately reached ${names}, so the network may be split`, {
      outcome: error.outcome,
      unsafeRetry: error.unsafeRetry,
      replicas: error.replicas.map((one) =>
        running.includes(one) ? { node: one.node, state: 'unreachable', detail: one.detail } : one,
      ),
      cause: error,
    });
  }

  /** Takes into account a direct attempt, whose parts may still be on their way. */
  followDirect(attempt: { readonly mayHaveApplied: boolean }): void {
    this.#direct = attempt;
  }

  /** Records a failed attempt. */
  record(error: KvError): void {
    if (error.code === 'KV_SUPERSEDED' && error.supersededBy !== undefined) {
      if (error.outcome !== 'not_applied') this.#leftBehind = error;
      else if (this.#direct?.mayHaveApplied === true)
        this.#leftBehind = withClause(error, DIRECT_CLAUSE, {
          outcome: 'unknown',
          supersededBy: error.supersededBy,
        });
      return;
    }
    (this.#schedule ??= new RetrySchedule(this.#rules, this)).record(error);
    if (error.code === 'KV_UNAVAILABLE') this.#lacksReplicas = true;
    if (error.code === 'KV_UNAVAILABLE' || error.replicas.length > 0) this.#explanation = error;
    if (error.outcome !== 'unknown') return;
    this.#unknown = error;
    this.markAsRetry();
  }

  /** Whether the reply to `sent` ends the operation, and rules out even an attempt that is still running. */
  isFinal(sent: ClientRequest, error: KvError): boolean {
    if (this.restampsFreely(error)) return false;
    const isRetryOrId =
      sent.kind === 'transact' && (sent.isRetry === true || sent.id !== undefined);
    return isFinalRefusal(error, isRetryOrId) && this.#leftBehind === undefined;
  }

  /**
   * Whether the write may be restamped after this error even if an earlier attempt got no reply.
   * That is safe only in `lww` or after a final refusal, and only for the issuer of the version.
   */
  restampsFreely({ supersededBy, replicas, isFinal }: KvError): boolean {
    if (supersededBy === undefined || !this.ownsVersion) return false;
    if (this.#request.kind === 'transact') return isFinal === true;
    // Only in `lww` does a coordinator name both a newer version and the replicas that hold it.
    if (replicas.some(({ state }) => state === 'superseded')) return true;
    return this.#rules.modeOf(this.#request.namespace) === 'lww';
  }

  /** Decides what follows a recorded error. Pass the error of `give-up` through `finalError`. */
  next(error: KvError, moment: RetryMoment): RetryStep {
    // A router names the newer version in a timeout, if one of its own attempts got no reply.
    const newer = isWrite(this.#request) ? error.supersededBy : undefined;
    if (newer === undefined) {
      const step = error.code === 'KV_CONTENDED' ? this.#afterLine(error, moment.nowMs) : undefined;
      if (step !== undefined) return step;
      if (this.#hasHadItsTime(error, moment.nowMs)) return { kind: 'give-up', error };
      const delay = this.#schedule?.delayAfter(error, moment.nowMs, moment.spacingMs);
      return delay ?? { kind: 'give-up', error };
    }
    if (!this.ownsVersion && this.isAnswered)
      return { kind: 'give-up', error: this.#leftBehind ?? error };
    const why = this.#explainNoRestamp(error, moment.nowMs);
    if (why !== undefined)
      return { kind: 'give-up', error: this.#buildSupersededError(error, why) };
    const isSlow = this.#restamps++ >= PLAIN_RESTAMPS && this.restampsFreely(error);
    return { kind: 'restamp', above: isSlow ? withHeadStart(newer, moment) : newer };
  }

  /** Returns the error for the caller. Its outcome is `unknown` if any attempt may have applied. */
  finalError(error: KvError): KvError {
    // If the last attempt found its node unreachable or not ready, an earlier error about the
    // replicas tells the caller more.
    const isAbsent = error.code === 'KV_UNREACHABLE' || error.code === 'KV_NOT_READY';
    const last = (isAbsent ? this.#explanation : undefined) ?? error;
    // So it does if the deadline cut off the last attempt.
    if (isBareTimeout(last) && this.#explanation !== undefined)
      return inSequence(this.#explanation, last, last);
    const earlier = this.#unknown ?? this.#leftBehind;
    if (last.outcome === 'unknown') return last;
    if (earlier === undefined) {
      if (this.#direct?.mayHaveApplied !== true) return last;
      // A refusal keeps its code, so that the caller does not take it for a timeout and retry.
      const code = isRejection(last.code) ? last.code : 'KV_WRITE_TIMEOUT';
      return withClause(last, DIRECT_CLAUSE, { code, outcome: 'unknown' });
    }
    return inSequence(earlier, last, { code: 'KV_WRITE_TIMEOUT', outcome: 'unknown' });
  }

  /**
   * A line judges a call by the time of its attempt. So a call that has more time tries once more, with
   * all of it. After that, a surplus call fails, since it would only get further from the front.
   * Returns undefined if the usual schedule applies.
   */
  #afterLine(error: KvError, nowMs: number): RetryStep | undefined {
    const request = this.#request;
    const hasMoreTime = request.kind === 'transact' && this.timeoutMs > attemptMsOf(request);
    if (hasMoreTime) this.#request = { ...request, waitsInLine: true };
    // Only a further attempt can make an unknown outcome known.
    if (!this.isAnswered) return undefined;
    if (this.deadlineMs - nowMs < LAST_ATTEMPT_MS) return { kind: 'give-up', error };
    if (hasMoreTime) return { kind: 'retry', delayMs: 0 };
    return error.reason === 'surplus' ? { kind: 'give-up', error } : undefined;
  }

  /** What a node has kept for an abort is too little for an attempt, whose outcome would stay unknown. */
  #hasHadItsTime({ code }: KvError, nowMs: number): boolean {
    const request = this.#request;
    if (request.kind !== 'transact' || this.timeoutMs > attemptMsOf(request)) return false;
    if (this.deadlineMs - nowMs > this.timeoutMs / 4) return false;
    return this.isAnswered && (code === 'KV_CONTENDED' || code === 'KV_WRITE_TIMEOUT');
  }

  #explainNoRestamp(error: KvError, nowMs: number): string | undefined {
    if (!this.isAnswered && !this.restampsFreely(error))
      return 'an earlier attempt may have been acknowledged';
    if (this.#restamps === LIMITS.restamps)
      return `the limit of ${LIMITS.restamps} restamps was reached`;
    return nowMs < this.deadlineMs ? undefined : 'the operation timed out';
  }

  #buildSupersededError(cause: KvError, why: string): KvError {
    return withClause(cause, `not retried with a newer version: ${why}`, {
      code: this.mayHaveApplied ? 'KV_WRITE_TIMEOUT' : 'KV_SUPERSEDED',
      outcome: this.mayHaveApplied ? 'unknown' : 'not_applied',
      supersededBy: cause.supersededBy,
      cause,
    });
  }
}

/** Whether an error says only that no reply came. */
function isBareTimeout({ code, replicas, outcome, supersededBy, unsafeRetry }: KvError): boolean {
  if (replicas.length > 0 || supersededBy !== undefined || unsafeRetry !== undefined) return false;
  return code === 'KV_READ_TIMEOUT' || (code === 'KV_WRITE_TIMEOUT' && outcome === 'unknown');
}

/** Joins the errors of two attempts, and keeps what the earlier one says about the replicas. */
function inSequence(
  earlier: KvError,
  last: KvError,
  { code, outcome }: Pick<KvError, 'code' | 'outcome'>,
): KvError {
  return new KvError(code, `${earlier.message}; then ${last.message}`, {
    outcome,
    brief: earlier.brief && `${earlier.brief}; then ${last.brief ?? last.message}`,
    replicas: earlier.replicas,
    hints: earlier.hints,
    cause: last,
  });
}

/**
 * Returns a time ahead of the rival's version, by twice the duration of the last attempt. The rival
 * issues further versions while the next attempt travels, and would otherwise win again.
 */
function withHeadStart(newer: Stamp, { wallMs, tookMs }: RetryMoment): Stamp {
  const ms = Math.ceil(Math.min(newer.ms + 2 * tookMs, wallMs + HEAD_START_MAX_MS));
  return ms > newer.ms ? { ms, logical: 0 } : newer;
}
