/**
 * A histogram of durations that is small enough to keep hundreds of, and to send. Each power of two
 * has four buckets, up to 16 s. Peers exchange the counts, so the bounds must not change.
 */
export const BUCKETS = 72;
const UNITS_PER_MS = 32;
const UNITS_MAX = 2 ** 19 - 1;

export function bucketOf(ms: number): number {
  const units = Math.min(UNITS_MAX, Math.max(0, ms * UNITS_PER_MS)) | 0;
  if (units < 4) return units;
  const shift = 29 - Math.clz32(units);
  return 4 * shift + (units >>> shift);
}

function startMsOf(bucket: number): number {
  return (bucket < 4 ? bucket : (4 + (bucket & 3)) << ((bucket >> 2) - 1)) / UNITS_PER_MS;
}

/** Counts the durations from `minMs`, and estimates their mean. */
export function tailOf(
  counts: readonly number[],
  minMs = 0,
): { readonly count: number; readonly meanMs: number } {
  let count = 0;
  let totalMs = 0;
  for (let at = bucketOf(minMs); at < counts.length; at++) {
    const fromMs = Math.max(minMs, startMsOf(at));
    const toMs = startMsOf(at + 1);
    const part = (counts[at]! * Math.max(0, toMs - fromMs)) / (toMs - startMsOf(at));
    count += part;
    totalMs += (part * (fromMs + toMs)) / 2;
  }
  return { count: Math.round(count), meanMs: count === 0 ? 0 : totalMs / count };
}

/** Returns the 99th percentile of several histograms together, or undefined if all are empty. */
export function p99Of(histograms: readonly (readonly number[])[]): number | undefined {
  const counts = new Float64Array(BUCKETS);
  for (const one of histograms)
    for (let at = Math.min(one.length, BUCKETS) - 1; at >= 0; at--) counts[at]! += one[at]!;
  let left = 0.99 * counts.reduce((sum, count) => sum + count, 0);
  for (const [at, count] of counts.entries()) {
    if (count > 0 && count >= left)
      return startMsOf(at) + ((startMsOf(at + 1) - startMsOf(at)) * left) / count;
    left -= count;
  }
  return undefined;
}
