import { memoize } from '../../stdx/memoize.js';
import { LIMITS } from '../limits.js';
import { settingOf, type ClusterSettings } from '../settings.js';
import { REPAIR_LIMITS } from './repair-limits.js';

export type AgeSettings = Pick<
  ClusterSettings,
  'graceMs' | 'hintWindowMs' | 'clockSkewMaxMs' | 'graceChange' | 'earlyPurgeSinceMs' | 'chosen'
>;

/** What the cluster's settings mean for purges. See ADR 0009. */
export interface PurgePolicy {
  /** Whether expired values are purged after the hint window, instead of the grace. */
  readonly isEarly: boolean;
  /** Up to this version, the index may list expired values among the deletes. */
  readonly mixedUpToMs: number;
  /**
   * The lowest age at which any tombstone that all owners hold may be purged. No hint or delayed write
   * can deliver a version that old. A client write of that age must be restamped; see `Replica`.
   */
  readonly forgottenAgeMs: number;
  /** The oldest version with which a write may exist only as a hint, which no purge must overtake. */
  readonly hintedAgeMaxMs: number;
  /** The time in which a watermark rises by at least one step. */
  readonly riseMs: number;
  /** How often a node looks for ranges to purge. Undefined leaves purges to the daily repair. */
  readonly checkEveryMs: number | undefined;
  /** How long a repair may wait for hints, and so delay the purges behind it. */
  readonly hintWaitMs: number;
}

/** With this, the default hint window allows the whole `hintWaitMs`. */
const WAITS_PER_WINDOW = 18;

export const purgePolicyOf = memoize((settings: AgeSettings): PurgePolicy => {
  const { graceMs, hintWindowMs, earlyPurgeSinceMs } = settings;
  const mixedUpToMs = earlyPurgeSinceMs ?? 0;
  // The settings in an old backup are from before the early purge.
  if (earlyPurgeSinceMs === undefined || settingOf(settings, 'early-purge') === 'off')
    return {
      isEarly: false,
      forgottenAgeMs: graceAgeMs(settings),
      hintedAgeMaxMs: Infinity,
      riseMs: graceMs,
      checkEveryMs: undefined,
      hintWaitMs: REPAIR_LIMITS.hintWaitMs,
      mixedUpToMs,
    };
  return {
    isEarly: true,
    // A hint ages from its storage, which follows its version, and its delivery takes time too.
    forgottenAgeMs: inFlightMs(settings) + hintWindowMs + LIMITS.clientTotalMs,
    hintedAgeMaxMs: inFlightMs(settings),
    riseMs: hintWindowMs,
    checkEveryMs: hintWindowMs / 8,
    hintWaitMs: Math.min(REPAIR_LIMITS.hintWaitMs, hintWindowMs / WAITS_PER_WINDOW),
    mixedUpToMs,
  };
});

/** Returns the age at which a delete with this grace period may be purged. */
export function graceAgeMs(settings: AgeSettings, graceMs = settings.graceMs): number {
  return Math.max(graceMs, settings.hintWindowMs, inFlightMs(settings));
}

/** Returns how far a version can trail a node's clock while its write is still in flight. */
function inFlightMs({ clockSkewMaxMs }: AgeSettings): number {
  return LIMITS.clientTotalMs + clockSkewMaxMs;
}
