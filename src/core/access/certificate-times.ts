/** A certificate is valid from this long before its issue, so that a slow clock accepts it. */
export const BACKDATE_MS = 5 * 60_000;

/**
 * Whether a certificate was issued before a revocation at `certsSinceMs` (0 if there was none).
 * Certificates hold whole seconds, so one from the second of the revocation counts as revoked.
 */
export function isRevoked(notBeforeMs: number, certsSinceMs: number): boolean {
  return certsSinceMs > 0 && notBeforeMs + BACKDATE_MS <= certsSinceMs;
}
