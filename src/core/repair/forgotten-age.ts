import { graceAgeMs, purgePolicyOf, type AgeSettings } from './purge-policy.js';

/** How long a repair or a write may still follow the former age after a change. */
export const GRACE_CHANGE_MS = 60_000;

/**
 * Returns the age at which a tombstone may already have been purged. A longer setting brings none
 * back, so after a change this age grows only as fast as time passes. Whatever admits old versions
 * must go by this age.
 */
export function forgottenAgeAt(settings: AgeSettings, nowMs: number): number {
  const ageMs = purgePolicyOf(settings).forgottenAgeMs;
  if (settings.graceChange === undefined) return ageMs;
  const { atMs, formerAgeMs } = settings.graceChange;
  return Math.min(ageMs, formerAgeMs + Math.max(0, nowMs - atMs - GRACE_CHANGE_MS));
}

/** Like `forgottenAgeAt`, for versions that an early purge cannot pass: they keep the grace period. */
export function graceAgeAt(settings: AgeSettings, nowMs: number, graceMs?: number): number {
  return Math.max(forgottenAgeAt(settings, nowMs), graceAgeMs(settings, graceMs));
}

/** How long hints keep the former age after a change, which leaves their delivery the rest of the pause. */
export const HINT_RESPITE_MS = GRACE_CHANGE_MS / 2;

/** Like `forgottenAgeAt`, but a hint that a shorter age would end may still be delivered at once. */
export function hintAgeAt(settings: AgeSettings, nowMs: number): number {
  const { atMs = -Infinity, formerAgeMs = 0 } = settings.graceChange ?? {};
  return nowMs < atMs + HINT_RESPITE_MS ? formerAgeMs : forgottenAgeAt(settings, nowMs);
}

/** Whether a purge may have passed versions that are younger than the grace period. */
export function hasPurgedEarly(settings: AgeSettings, nowMs: number): boolean {
  return purgePolicyOf(settings).isEarly || forgottenAgeAt(settings, nowMs) < graceAgeMs(settings);
}
