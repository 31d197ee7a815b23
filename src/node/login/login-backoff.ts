import type { KvError } from '../../core/errors.js';
import { LIMIT_PROBE_MS } from '../../core/rate-limit.js';
import type { Clock } from '../../env/clock.js';
import type { Random } from '../../env/random.js';

/** The retries that an operation has made, and its monotonic deadline. */
export interface RetryProgress {
  readonly retries: number;
  readonly deadlineMs: number;
}

const BACKOFF_MS = { first: 20, max: 400 };
/** An attempt with less time would mostly turn a certain failure into an unknown outcome. */
const ATTEMPT_MS_MIN = 50;

/** Returns how long the login of a node or router pauses before a retry, if there is time for one. */
export function loginBackoffMs(
  { clock, random }: { readonly clock: Clock; readonly random: Random },
  { retryAfterMs = 0 }: KvError,
  { retries, deadlineMs }: RetryProgress,
): number | undefined {
  const boundMs = Math.min(BACKOFF_MS.max, BACKOFF_MS.first * 2 ** retries);
  const backoffMs = (boundMs / 2) * (1 + random.nextFloat());
  if (clock.monotonicMs() + retryAfterMs + backoffMs + ATTEMPT_MS_MIN > deadlineMs)
    return undefined;
  return Math.min(retryAfterMs, LIMIT_PROBE_MS) + backoffMs;
}
