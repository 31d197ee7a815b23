import { LIMITS } from '../limits.js';
import type { ClusterSettings } from '../settings.js';

/**
 * Returns the age in milliseconds at which a tombstone that all owners hold may be purged.
 *
 * No hint or delayed write can deliver a version that old. A client write of that age must be
 * restamped; see `Replica`.
 */
export function forgottenAgeMs({
  graceMs,
  hintWindowMs,
  clockSkewMaxMs,
}: Pick<ClusterSettings, 'graceMs' | 'hintWindowMs' | 'clockSkewMaxMs'>): number {
  return Math.max(graceMs, hintWindowMs, LIMITS.clientTotalMs + clockSkewMaxMs);
}
