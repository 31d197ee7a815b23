import type { ErrorCode, KvError } from '../../core/errors.js';
import { isRejection } from '../../core/latency/failures.js';
import { LIMITS } from '../../core/limits.js';
import { isLongOutage } from '../../core/retry/retry-schedule.js';
import type { Metrics } from '../../env/metrics.js';

/** Clients retry these until their deadline. */
const RETRIED: ReadonlySet<ErrorCode> = new Set([
  'KV_UNAVAILABLE',
  'KV_UNREACHABLE',
  'KV_EPOCH_CHANGED',
  'KV_OVERLOADED',
  'KV_READ_TIMEOUT',
  'KV_WRITE_TIMEOUT',
]);
/** A call has time for only a few attempts this slow, and each may go to another node. */
const SLOW_MS = LIMITS.requestMs / 2;
/** A call with the default deadline outlasts an outage of this length. */
const BRIEF_MS = LIMITS.clientTotalMs - SLOW_MS;
/**
 * A gap without failures that ends an outage. It is longer than any backoff, so no call is still
 * retrying.
 */
const QUIET_MS = 2_000;

/** Tells the failed attempts that a retry hides from those that probably fail their call. */
export class ErrorBudget {
  readonly #counts = { good: 0, brief: 0, bad: 0 };
  #firstFailureMs = 0;
  #lastFailureMs = -Infinity;

  constructor(metrics: Metrics) {
    // The series start at 0, or a rate would miss the first failures.
    metrics.seriesFrom(
      {
        name: 'kv_availability_attempts_total',
        help: 'Attempts of client operations: good, brief (failed, but a retry hides it) or bad.',
        labelNames: ['outcome'],
      },
      () => Object.entries(this.#counts).map(([outcome, value]) => ({ labels: [outcome], value })),
    );
  }

  /** Counts a finished attempt, unless it was rejected. The times are monotonic. */
  count(error: KvError | undefined, startMs: number, endMs: number): void {
    if (error === undefined) this.#counts.good += 1;
    else if (!isRejection(error.code)) {
      if (startMs - this.#lastFailureMs > QUIET_MS) this.#firstFailureMs = startMs;
      this.#lastFailureMs = endMs;
      const isBrief = endMs - startMs < SLOW_MS && endMs - this.#firstFailureMs < BRIEF_MS;
      this.#counts[isBrief && RETRIED.has(error.code) && !isLongOutage(error) ? 'brief' : 'bad'] +=
        1;
    }
  }
}
