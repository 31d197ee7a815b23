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

/** How long a repair or a write may still follow the former grace period after a change. */
export const GRACE_CHANGE_MS = 60_000;

/**
 * Returns the age at which a tombstone may already have been purged. A longer grace period brings
 * none back, so after a change this age grows only as fast as time passes. Whatever admits old
 * versions must go by this age.
 */
export function forgottenAgeAt(
  settings: Pick<ClusterSettings, 'graceMs' | 'hintWindowMs' | 'clockSkewMaxMs' | 'graceChange'>,
  nowMs: number,
): number {
  const ageMs = forgottenAgeMs(settings);
  if (settings.graceChange === undefined) return ageMs;
  const { atMs, formerAgeMs } = settings.graceChange;
  return Math.min(ageMs, formerAgeMs + Math.max(0, nowMs - atMs - GRACE_CHANGE_MS));
}
