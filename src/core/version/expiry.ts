import { LIMITS } from '../limits.js';
import type { StoredRecord } from './record.js';
import type { Stamp } from './version.js';

/** Bounds on the current time. They differ while a node's clock disagrees with its peers'. */
export interface ExpiryTimes {
  /**
   * The earliest that the time can be. A value has expired only if its expiry is not after this.
   */
  earliestMs(): number;
  /** The latest that the time can be. A time to live counts from here, so it is never cut short. */
  latestMs(): number;
  /**
   * Whether no other machine has confirmed these bounds. No lifetime may start or end by them. A
   * value that outlives `latestMs` still counts as live, because a wrong clock may delay an expiry.
   */
  isUnconfirmed?(): boolean;
}

/** How a stored record appears to a reader. */
export type EffectiveView = 'found' | 'tombstone';

/**
 * Returns how a record appears at a given time. An expired record acts as a tombstone with the same
 * version, and shadows older records.
 */
export function effectiveView(
  record: Pick<StoredRecord, 'tombstone' | 'expiresAtMs'>,
  atMs: number,
): EffectiveView {
  if (record.tombstone) return 'tombstone';
  return record.expiresAtMs !== undefined && record.expiresAtMs <= atMs ? 'tombstone' : 'found';
}

/**
 * Whether a value expired before the clocks were set back from `formerMs`. A value written since
 * then has a version above that time, so it never qualifies.
 */
export function expiredFormerly(
  { ms }: Stamp,
  expiresAtMs: number | undefined,
  formerMs: number,
): boolean {
  if (expiresAtMs === undefined || expiresAtMs > formerMs) return false;
  // After a crash, a node's versions lead its clock by up to `hlcReserveMs`. With a short TTL, a
  // value's version can therefore be later than its own expiry.
  return ms <= Math.min(formerMs, expiresAtMs + LIMITS.hlcReserveMs);
}
