import { LIMITS } from '../limits.js';
import type { StoredRecord } from './record.js';
import type { Stamp } from './version.js';

/** Bounds on the current time. They differ while a node's clock disagrees with its peers'. */
export interface ExpiryTimes {
  /** Values that expire by this time have expired. */
  earliestMs(): number;
  /** A time to live counts from this time. */
  latestMs(): number;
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
  // After a crash, dots lead the clock by the reserve, which may be more than a TTL.
  return ms <= Math.min(formerMs, expiresAtMs + LIMITS.hlcReserveMs);
}
