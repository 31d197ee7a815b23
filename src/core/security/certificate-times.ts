import { formatDuration } from '../../stdx/duration.js';
import { KvError } from '../errors.js';

/** A certificate is valid from this long before its issue, so that a slow clock accepts it. */
export const BACKDATE_MS = 5 * 60_000;

/**
 * Whether a certificate was issued before a revocation at `certsSinceMs` (0 if there was none).
 * Certificates hold whole seconds, so one from the second of the revocation counts as revoked.
 */
export function isRevoked(notBeforeMs: number, certsSinceMs: number): boolean {
  return certsSinceMs > 0 && notBeforeMs + BACKDATE_MS <= certsSinceMs;
}

/**
 * Returns the time of a revocation. Certificates carry their issuer's time, so it also covers the
 * caller's clock.
 * @throws KvError KV_CLOCK_SKEW if the caller is so far ahead that one of the clocks is wrong
 */
export function revokedUpTo(clusterMs: number, callerMs = 0): number {
  if (callerMs - clusterMs <= BACKDATE_MS) return Math.max(clusterMs, callerMs);
  throw new KvError(
    'KV_CLOCK_SKEW',
    `this machine's clock is ${formatDuration(callerMs - clusterMs)} ahead of the cluster's, so a revocation would miss its newest certificates: correct the wrong clock and try again`,
  );
}
