import { DEFAULT_SETTINGS, type ClusterSettings } from '../../core/settings.js';
import type { Random } from '../../env/random.js';
import { pick } from '../workload/key-space.js';

/**
 * Short enough to purge tombstones in a run of a few minutes. Most outages are shorter than the
 * last value, and many are longer than the first.
 */
const SHORT_GRACES_MS = [20_000, 30_000, 60_000] as const;

/**
 * Chooses the settings of a simulated cluster. Unless `graceMs` is given, half of the runs use the
 * production grace period and the rest use a minute or less. As in production, hints expire before
 * tombstones are purged.
 */
export function settingsOf(random: Random, graceMs: number | undefined): ClusterSettings {
  const isShort = random.nextFloat() < 0.5;
  const drawnMs = isShort ? pick(SHORT_GRACES_MS, random) : DEFAULT_SETTINGS.graceMs;
  const { hintWindowMs } = DEFAULT_SETTINGS;
  const chosenMs = graceMs ?? drawnMs;
  const windowMs = Math.min(hintWindowMs, Math.round((chosenMs * 2) / 3));
  return { ...DEFAULT_SETTINGS, graceMs: chosenMs, hintWindowMs: windowMs };
}

/** Short enough to purge expired values several times in a run, whatever the grace period. */
const CHURN_WINDOW_MS = 12_000;

/** Turns the early purge on, as in a new cluster. */
export function withEarlyPurge(settings: ClusterSettings): ClusterSettings {
  const hintWindowMs = Math.min(settings.hintWindowMs, CHURN_WINDOW_MS);
  return { ...settings, hintWindowMs, earlyPurgeSinceMs: 0 };
}

/** No record cache, one that evicts constantly, and one that holds every key. */
const CACHE_BYTES = [0, 32 * 1024, 1024 * 1024] as const;

export function cacheBytesOf(seed: number): number {
  return CACHE_BYTES[seed % CACHE_BYTES.length]!;
}
