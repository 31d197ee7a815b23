import type { KvError } from '../../core/errors.js';
import { unreachable } from '../../stdx/unreachable.js';

/** A backoff policy: the first `atOnce` retries are immediate, then delays grow up to `maxMs`. */
export interface BackoffPolicy {
  readonly atOnce: number;
  readonly maxMs: number;
}

/**
 * The next step after a failed attempt.
 *
 * - `elsewhere`: retry on another node, subject to the client's retry budget.
 * - `wait`: retry until the deadline. No node started the operation, so a retry costs the cluster
 *   nothing.
 */
export type RetryDecision =
  | { readonly kind: 'give-up' }
  | { readonly kind: 'elsewhere' }
  | { readonly kind: 'wait'; readonly backoff: BackoffPolicy };

const GIVE_UP: RetryDecision = { kind: 'give-up' };
const ELSEWHERE: RetryDecision = { kind: 'elsewhere' };
const UNTIL_REACHED: RetryDecision = { kind: 'wait', backoff: { atOnce: 2, maxMs: 400 } };
const UNTIL_LESS_BUSY: RetryDecision = { kind: 'wait', backoff: { atOnce: 0, maxMs: 1_600 } };

/** Attempt limit for `unavailable` errors. Further coordinators would see the same cluster. */
const UNAVAILABLE_ATTEMPTS = 2;

/**
 * Decides whether to retry. A retried write keeps its version and cannot overwrite a later write,
 * so the only reason to give up is that a retry cannot succeed.
 */
export function decideRetry(error: KvError, attempts: number): RetryDecision {
  switch (error.code) {
    case 'KV_UNREACHABLE':
    case 'KV_NOT_READY':
    case 'KV_EPOCH_CHANGED':
    case 'KV_CLUSTER_MISMATCH':
      return UNTIL_REACHED;
    case 'KV_OVERLOADED':
      return UNTIL_LESS_BUSY;
    case 'KV_READ_TIMEOUT':
    case 'KV_WRITE_TIMEOUT':
      return ELSEWHERE;
    case 'KV_UNAVAILABLE':
    case 'KV_DISK_FULL':
    case 'KV_STORE_FAILED':
    case 'KV_CORRUPT':
      return attempts < UNAVAILABLE_ATTEMPTS ? ELSEWHERE : GIVE_UP;
    case 'KV_CLOCK_SKEW':
      // One coordinator's clock may be wrong. If two agree, the client's clock is wrong.
      return attempts < UNAVAILABLE_ATTEMPTS ? ELSEWHERE : GIVE_UP;
    case 'KV_SUPERSEDED':
      // The same version would be superseded again. `runOperation` decides whether to restamp.
      return GIVE_UP;
    case 'KV_RATE_LIMITED':
      // Another node would admit it, and so multiply the limit. `runOperation` may hold it back.
      return GIVE_UP;
    case 'KV_USAGE':
    case 'KV_KEY_INVALID':
    case 'KV_VALUE_TOO_LARGE':
    case 'KV_LEVEL_UNKNOWN':
    case 'KV_LEVEL_NOT_HERE':
    case 'KV_LEVEL_UNREACHABLE':
    case 'KV_NAMESPACE_UNKNOWN':
    case 'KV_NAMESPACE_EXISTS':
    case 'KV_WRONG_MODE':
    case 'KV_CONDITION_FAILED':
    case 'KV_NOT_A_COUNTER':
    case 'KV_COUNTER_OVERFLOW':
    case 'KV_ID_REUSED':
    case 'KV_CONTEXT_INVALID':
    case 'KV_SIBLINGS':
    case 'KV_TOO_MANY_SIBLINGS':
    case 'KV_NO_TERMINAL':
    case 'KV_IO_FAILED':
    case 'KV_INPUT_INVALID':
    case 'KV_BACKUP_DAMAGED':
    case 'KV_JOIN_REFUSED':
    case 'KV_PLAN_REFUSED':
    case 'KV_RESTORE_REFUSED':
    case 'KV_STAGE_REFUSED':
    case 'KV_NOT_CONFIRMED':
    case 'KV_NO_WAY_BACK':
    case 'KV_NOT_A_KV_NODE':
    case 'KV_DATA_DIR_UNUSABLE':
    case 'KV_DATA_DIR_LOCKED':
    case 'KV_ADDRESS_IN_USE':
    case 'KV_NO_VOTER_MAJORITY':
    case 'KV_CONFIG_INVALID':
    case 'KV_ALREADY_INITIALIZED':
    case 'KV_IDENTITY_REMOVED':
    case 'KV_ROLLED_BACK':
    case 'KV_CLONE':
    case 'KV_FORMAT_UNKNOWN':
    case 'KV_FORBIDDEN':
    case 'KV_TLS_FAILED':
    case 'KV_ANSWER_LOST':
    case 'KV_CANCELLED':
    case 'KV_INTERNAL':
      return GIVE_UP;
    default:
      return unreachable(error.code);
  }
}
