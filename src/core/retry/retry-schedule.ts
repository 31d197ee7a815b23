import { backoffMs } from '../../stdx/backoff.js';
import type { ErrorCode, KvError, ReplicaReport } from '../errors.js';
import { LIMIT_PROBE_MS } from '../rate-limit.js';
import type { RetryBudget } from './retry-budget.js';

/**
 * How long an operation keeps trying.
 * - `patient`: until its deadline, unless waiting cannot help.
 * - `quick`: it does not wait for missing replicas.
 * - `relay`: its caller retries too, so it repeats work only once.
 */
export type Patience = 'patient' | 'quick' | 'relay';

/** What the operations of one client, router or listener share. */
export interface RetryRules {
  readonly patience: Patience;
  /**
   * True if all attempts use the same node or router. A fault of one node is then not retried,
   * because the retry would meet it again.
   */
  readonly hasOneRoute?: boolean;
  readonly budget: RetryBudget;
  readonly random: { nextFloat(): number };
}

/** An operation's time, on the monotonic clock. */
export interface RetryTime {
  readonly timeoutMs: number;
  readonly deadlineMs: number;
}

/**
 * A wait, and what follows it. After `retry`, the caller makes another attempt. `ask-again` means
 * that the retry budget is empty: after the wait, the caller asks for a decision again, and sends
 * nothing yet.
 */
export interface RetryDelay {
  readonly kind: 'retry' | 'ask-again';
  readonly delayMs: number;
}

type Cause = 'not started' | 'overload' | 'rate limit' | 'replicas' | 'timeout' | 'one node';

/** Why a retry may succeed. Any other error would only repeat itself. */
const CAUSES: Partial<Record<ErrorCode, Cause>> = {
  KV_UNREACHABLE: 'not started',
  KV_NOT_READY: 'not started',
  KV_EPOCH_CHANGED: 'not started',
  KV_CLUSTER_MISMATCH: 'not started',
  KV_OVERLOADED: 'overload',
  KV_RATE_LIMITED: 'rate limit',
  KV_UNAVAILABLE: 'replicas',
  KV_NO_VOTER_MAJORITY: 'replicas',
  KV_READ_TIMEOUT: 'timeout',
  KV_WRITE_TIMEOUT: 'timeout',
  KV_CONTENDED: 'timeout',
  KV_DISK_FULL: 'one node',
  KV_STORE_FAILED: 'one node',
  KV_CORRUPT: 'one node',
  KV_CLOCK_SKEW: 'one node',
  KV_FORMAT_UNKNOWN: 'one node',
};

/** The first `atOnce` retries are immediate. Then the delay doubles up to `maxMs`. */
const BACKOFFS: Record<Cause, { readonly atOnce: number; readonly maxMs: number }> = {
  'not started': { atOnce: 2, maxMs: 400 },
  overload: { atOnce: 0, maxMs: 1_600 },
  'rate limit': { atOnce: 0, maxMs: 400 },
  replicas: { atOnce: 1, maxMs: 400 },
  timeout: { atOnce: 2, maxMs: 800 },
  'one node': { atOnce: 1, maxMs: 0 },
};

const FIRST_DELAY_MS = 50;
const BUDGET_DELAY_MS = 400;
/** The most attempts of one call that may time out at the replicas, however much time is left. */
const TIMEOUTS_MAX = 16;
/** The most attempts of a router's call that may cost a node work, including a hedge. */
const RELAYED_MAX = 2;
/** A replica that has been down this long is unlikely to return within a call. */
export const LONG_DOWN_MS = 30_000;
/**
 * A patient call gives up after this many attempts in a row report a long outage. One is not
 * enough, because that coordinator may itself be cut off. See also `RetryState.crossCheck`.
 */
const LONG_DOWN_ATTEMPTS = 5;
/**
 * The time that a retry leaves for its attempt before the deadline. An attempt with less would
 * mostly turn a certain failure into an unknown outcome.
 */
export const LAST_ATTEMPT_MS = 250;

/** Decides whether and when a failed call is sent again. */
export class RetrySchedule {
  readonly #rules: RetryRules;
  readonly #time: RetryTime;
  readonly #failures = new Map<Cause | undefined, number>();
  #costly = 0;
  #longDown = 0;

  constructor(rules: RetryRules, time: RetryTime) {
    this.#rules = rules;
    this.#time = time;
  }

  /** Counts a failed attempt. */
  record(error: KvError): void {
    const cause = causeOf(error, this.#rules.patience);
    this.#failures.set(cause, (this.#failures.get(cause) ?? 0) + 1);
    if (cause !== 'not started' && cause !== 'overload') this.#costly += 1;
    // This coordinator failed for another reason, so it does not confirm an earlier one's refusal.
    // Start counting those again.
    if (cause === 'replicas' || cause === 'timeout') this.#failures.delete('one node');
    if (cause === 'replicas') this.#longDown = isLongOutage(error) ? this.#longDown + 1 : 0;
  }

  /** Whether a router's limit leaves room for this many attempts besides those that have failed. */
  hasRoomFor(attempts: number): boolean {
    return this.#rules.patience !== 'relay' || this.#costly + attempts <= RELAYED_MAX;
  }

  /**
   * Returns the delay after a recorded error, or undefined to give up. A wait for replicas is
   * stretched to about `spacingMs`, so that many waiting calls do not flood the remaining nodes.
   */
  delayAfter(error: KvError, nowMs: number, spacingMs = 0): RetryDelay | undefined {
    const { budget, patience, random } = this.#rules;
    const { deadlineMs, timeoutMs } = this.#time;
    const cause = causeOf(error, patience);
    const failures = this.#failures.get(cause) ?? 0;
    if (cause === undefined || nowMs >= deadlineMs || !this.#mayRetry(cause, failures))
      return undefined;
    const { atOnce, maxMs } = BACKOFFS[cause];
    const isCostly = cause === 'timeout' || cause === 'one node';
    const kind = isCostly && !budget.take(nowMs) ? 'ask-again' : 'retry';
    if (kind === 'retry' && (failures <= atOnce || (isCostly && patience === 'quick')))
      return { kind, delayMs: 0 };
    const doubledMs = backoffMs({ baseMs: FIRST_DELAY_MS, maxMs }, failures - atOnce - 1);
    const spareMs = cause === 'not started' ? 0 : Math.min(timeoutMs / 10, LAST_ATTEMPT_MS);
    const leftMs = deadlineMs - nowMs - spareMs;
    const boundMs = Math.max(
      kind === 'retry' ? doubledMs : BUDGET_DELAY_MS,
      // The spacing never skips the last quarter of a call's time, so each call gets a late attempt
      // however many are waiting.
      cause === 'replicas' ? Math.min(spacingMs, leftMs > timeoutMs / 4 ? leftMs : Infinity) : 0,
    );
    const delayMs = (boundMs / 2) * (1 + random.nextFloat());
    const { retryAfterMs = 0 } = error;
    if (retryAfterMs + delayMs >= leftMs) return undefined;
    return { kind, delayMs: Math.min(retryAfterMs, LIMIT_PROBE_MS) + delayMs };
  }

  #mayRetry(cause: Cause, failures: number): boolean {
    const { patience } = this.#rules;
    if (!this.hasRoomFor(1)) return false;
    switch (cause) {
      case 'not started':
      case 'overload':
        return true;
      case 'rate limit':
        // A router does not retry: another node would admit the request, and so multiply the limit.
        return patience !== 'relay';
      case 'replicas':
        return patience === 'patient' ? this.#longDown < LONG_DOWN_ATTEMPTS : failures < 2;
      case 'timeout':
        return failures < TIMEOUTS_MAX;
      case 'one node':
        // If two coordinators agree, the fault lies with the replicas or with the caller's clock.
        return failures < 2 && this.#rules.hasOneRoute !== true;
    }
  }
}

function causeOf({ code, replicas }: KvError, patience: Patience): Cause | undefined {
  const cause = CAUSES[code];
  // The quorum may have been lost only a moment ago, however long one replica has been down.
  const mayReturn = (one: ReplicaReport): boolean =>
    one.state === 'unreachable' ||
    // It may be starting.
    (one.state === 'failed' && code === 'KV_DISK_FULL' && patience === 'patient') ||
    (one.state === 'down' && (patience === 'patient' || !isLongDown(one)));
  // A replica that returns can stand in for a full or corrupt one.
  return cause === 'one node' && replicas.some(mayReturn) ? 'timeout' : cause;
}

/** Whether every missing replica has long been down. */
export function isLongOutage({ replicas }: KvError): boolean {
  const missing = replicas.filter(({ state }) => state !== 'up' && state !== 'suspect');
  return missing.length > 0 && missing.every(isLongDown);
}

/** Whether a coordinator has long counted this replica as down. */
export function isLongDown({ state, downMs = 0 }: ReplicaReport): boolean {
  return state === 'down' && downMs >= LONG_DOWN_MS;
}
