import { formatDuration } from './duration.js';
import { formatSize } from './size.js';

/** The placeholder for an unknown value. */
export const UNKNOWN = '-';

/** Formats a per-second rate in five characters: `0`, `4.2`, `312`, `12.4k`, `1.5M`. */
export function formatRate(perSecond: number): string {
  if (perSecond < 0.05) return '0';
  if (perSecond < 9.95) return perSecond.toFixed(1);
  return formatCount(perSecond);
}

/** A count in five characters: `640`, `9999`, `12.4k`, `398k`, `1.5M`, `100B`. */
export function formatCount(count: number): string {
  if (count < 9999.5) return count.toFixed(0);
  if (count < 99_950) return `${(count / 1000).toFixed(1)}k`;
  if (count < 999_500) return `${(count / 1000).toFixed(0)}k`;
  if (count < 99_950_000) return `${(count / 1e6).toFixed(1)}M`;
  if (count < 999_500_000) return `${(count / 1e6).toFixed(0)}M`;
  return `${(count / 1e9).toFixed(count < 99_950_000_000 ? 1 : 0)}B`;
}

/** A share of 0..1 in six characters: `0.08%`, `50.6%`, `100%`. */
export function formatShare(share: number): string {
  // Each of 1,200 nodes has less than one per cent.
  if (share >= 0.00005 && share < 0.00995) return `${(share * 100).toFixed(2)}%`;
  return share > 0.9995 ? '100%' : `${(share * 100).toFixed(1)}%`;
}

/** Formats an age, with tenths below ten seconds: `0.4s`, `12s`, `3m12s`. */
export function formatAge(ms: number): string {
  return ms < 9950 ? `${(Math.max(0, ms) / 1000).toFixed(1)}s` : formatDuration(ms);
}

/** Formats an elapsed time in whole seconds: `4s`, `3m12s`, `41d`. */
export function formatElapsed(ms: number): string {
  return formatDuration(Math.max(1000, Math.floor(ms / 1000) * 1000)).replace('.0s', 's');
}

/** Formats a size that may be unknown. */
export function formatKnownSize(bytes: number | undefined): string {
  return bytes === undefined ? UNKNOWN : formatSize(bytes);
}

/** A latency in five characters: `2.9ms`, `14ms`, `1.2s`. */
export function formatLatency(ms: number | undefined): string {
  return ms === undefined ? UNKNOWN : formatDuration(ms);
}
