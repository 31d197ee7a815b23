import { LIMITS } from '../limits.js';
import { settingOf, type ClusterSettings } from '../settings.js';

export type AgeSettings = Pick<
  ClusterSettings,
  'graceMs' | 'hintWindowMs' | 'clockSkewMaxMs' | 'graceChange' | 'earlyPurgeSinceMs' | 'chosen'
>;

/** Whether the upgrade is finished, and the operator has left the early purge on. */
export function purgesEarly(settings: AgeSettings): boolean {
  return settings.earlyPurgeSinceMs !== undefined && settingOf(settings, 'early-purge') === 'on';
}

/** Returns how far a version can trail a node's clock while its write is still in flight. */
export function inFlightMs({ clockSkewMaxMs }: Pick<AgeSettings, 'clockSkewMaxMs'>): number {
  return LIMITS.clientTotalMs + clockSkewMaxMs;
}

/** Returns the age at which a delete with this grace period may be purged. */
export function graceAgeMs(settings: AgeSettings, graceMs = settings.graceMs): number {
  return Math.max(graceMs, settings.hintWindowMs, inFlightMs(settings));
}

/**
 * Returns the lowest age at which any tombstone that all owners hold may be purged.
 *
 * No hint or delayed write can deliver a version that old. A client write of that age must be
 * restamped; see `Replica`.
 */
export function forgottenAgeMs(settings: AgeSettings): number {
  if (!purgesEarly(settings)) return graceAgeMs(settings);
  // A hint ages from its storage, which follows its version, and its delivery takes time too.
  return inFlightMs(settings) + settings.hintWindowMs + LIMITS.clientTotalMs;
}

/** How long a repair or a write may still follow the former age after a change. */
export const GRACE_CHANGE_MS = 60_000;

/**
 * Returns the age at which a tombstone may already have been purged. A longer setting brings none
 * back, so after a change this age grows only as fast as time passes. Whatever admits old versions
 * must go by this age.
 */
export function forgottenAgeAt(settings: AgeSettings, nowMs: number): number {
  const ageMs = forgottenAgeMs(settings);
  if (settings.graceChange === undefined) return ageMs;
  const { atMs, formerAgeMs } = settings.graceChange;
  return Math.min(ageMs, formerAgeMs + Math.max(0, nowMs - atMs - GRACE_CHANGE_MS));
}

/** Like `forgottenAgeAt`, for versions that an early purge cannot pass: they keep the grace period. */
export function graceAgeAt(settings: AgeSettings, nowMs: number, graceMs?: number): number {
  const ageMs = forgottenAgeAt(settings, nowMs);
  if (settings.earlyPurgeSinceMs === undefined) return ageMs;
  return Math.max(ageMs, graceAgeMs(settings, graceMs));
}
