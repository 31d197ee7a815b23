import { formatDuration } from '../../stdx/duration.js';
import { KvError } from '../errors.js';

/** A certificate from kv is valid from this long before its issue, so that a slow clock accepts it. */
export const BACKDATE_MS = 5 * 60_000;

/**
 * Whether a certificate was issued before a revocation at `certsSinceMs` (0 if there was none).
 * `issuedMs` is when its validity would start if kv had issued it.
 * Certificates hold whole seconds, so one from the second of the revocation counts as revoked.
 */
export function isRevoked(issuedMs: number, certsSinceMs: number): boolean {
  return certsSinceMs > 0 && issuedMs + BACKDATE_MS <= certsSinceMs;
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

/** When a certificate is valid. */
export interface Validity {
  readonly validFromMs?: number | undefined;
  readonly expiresAtMs: number;
}

const DAY_MS = 86_400_000;
/** Replacing an authority involves every client, so it needs more notice. */
const NOTICE_MS = { certificate: 30 * DAY_MS, authority: 180 * DAY_MS, urgent: 7 * DAY_MS };
/** Automatic renewal usually begins with a third of the lifetime left, and must raise no alert. */
const NOTICE_SHARE = { first: 1 / 4, urgent: 1 / 10 };

/** Says how urgent a renewal is, if it is due. A short lifetime gets a short notice. */
export function expirySeverity(
  { validFromMs = -Infinity, expiresAtMs }: Validity,
  kind: 'certificate' | 'authority',
  atMs: number,
): 'warn' | 'bad' | undefined {
  const spanMs = expiresAtMs - validFromMs;
  const lifetimeMs = spanMs > BACKDATE_MS ? spanMs - BACKDATE_MS : spanMs;
  const leftMs = expiresAtMs - atMs;
  if (leftMs <= Math.min(NOTICE_MS.urgent, lifetimeMs * NOTICE_SHARE.urgent)) return 'bad';
  return leftMs <= Math.min(NOTICE_MS[kind], lifetimeMs * NOTICE_SHARE.first) ? 'warn' : undefined;
}

/** Why nobody accepts a certificate, worded to follow "the certificate of NAME". */
export const CERTIFICATE_FAULTS = {
  revoked: 'was revoked: issue and install a new one',
  expired: 'has expired: issue and install a new one',
  'not yet valid': 'is not valid yet: set the clock',
  'authority expired': 'is from an authority that has expired: rotate the authority',
  'authority not yet valid': 'is from an authority that is not valid yet: set the clock',
};

export type CertificateFault = keyof typeof CERTIFICATE_FAULTS;

/** Checks a certificate and its issuers. An expired issuer comes first, as it allows no renewal. */
export function timeFault(
  [own, ...issuers]: readonly Validity[],
  atMs: number,
): CertificateFault | undefined {
  const isEarly = ({ validFromMs = 0 }: Validity): boolean => validFromMs > atMs;
  if (own === undefined) return undefined;
  if (issuers.some(({ expiresAtMs }) => expiresAtMs <= atMs)) return 'authority expired';
  if (own.expiresAtMs <= atMs) return 'expired';
  if (isEarly(own)) return 'not yet valid';
  return issuers.some(isEarly) ? 'authority not yet valid' : undefined;
}

/** Whether a fault is that the certificate or its authority has expired. */
export function isExpiry(fault: string | undefined): boolean {
  return fault === 'expired' || fault === 'authority expired';
}
