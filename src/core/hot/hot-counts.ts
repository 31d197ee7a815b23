import { byteText } from '../../stdx/byte-text.js';
import { hashTagOf } from '../ring/token.js';
import { HOT_LIMITS } from './hot-limits.js';

/** The operations of one key or hash tag. Each is counted by the node that its client called. */
export interface HotCount {
  /** The namespace's id, so that a new namespace of the same name shows no keys of the old one. */
  readonly namespace: number;
  readonly key: Uint8Array;
  readonly isTag: boolean;
  readonly reads: number;
  readonly writes: number;
  readonly limited: number;
  readonly load: number;
  /** The sum of the times that calls have waited for the key's locks, on the node that has its line. */
  readonly waitMs: number;
}

/** The counts of 10 seconds. */
export interface HotPeriod {
  /** The Unix time at which they began, or `LATEST_PERIOD`. */
  readonly startMs: number;
  /** On any key. */
  readonly operations: number;
  readonly keys: readonly HotCount[];
}

/** Stands for the last 10 seconds, whenever they began. */
export const LATEST_PERIOD = 0;

/** Which of its counts a node returns. */
export interface HotCountsQuery {
  /** Selects each key's busiest period within this time, instead of the last 10 seconds. */
  readonly sinceMs?: number | undefined;
  readonly namespace?: number | undefined;
  readonly limit: number;
  /** If not empty, selects exactly these periods and keys instead. */
  readonly wanted: readonly HotPeriod[];
}

/** A key's count, and its period. */
export interface HotPeak {
  readonly startMs: number;
  readonly count: HotCount;
}

/** Returns a text that is equal for the counts of one key. */
export function countId({ namespace, isTag, key }: HotCount): string {
  return `${namespace}${isTag ? 't' : 'k'}${byteText(key)}`;
}

/** Returns the `countId` of a key's hash tag, or undefined for a tag or a key without one. */
export function tagIdOf(count: HotCount): string | undefined {
  const tag = count.isTag ? undefined : hashTagOf(count.key);
  return tag && countId({ ...count, isTag: true, key: tag });
}

/** Ranks a count. A key that is just contended weighs as much as one that is just listed. */
export function weightOf({ load, waitMs }: HotCount): number {
  return load + ((waitMs / 1000) * HOT_LIMITS.listedPerSecond) / HOT_LIMITS.contendedWaiters;
}

/** Adds up counts by key, over several seconds or nodes. */
export class HotTally {
  operations = 0;
  readonly counts = new Map<string, HotCount>();

  add({ operations, keys }: Omit<HotPeriod, 'startMs'>): void {
    this.operations += operations;
    for (const count of keys) this.#addCount(countId(count), count);
  }

  merge({ operations, counts }: HotTally): void {
    this.operations += operations;
    for (const [id, count] of counts) this.#addCount(id, count);
  }

  /** Keeps only the keys with the highest weight. */
  trim(limit: number): void {
    const rest = [...this.counts].sort(([, a], [, b]) => weightOf(b) - weightOf(a)).slice(limit);
    for (const [id] of rest) this.counts.delete(id);
  }

  #addCount(id: string, count: HotCount): void {
    const known = this.counts.get(id);
    this.counts.set(
      id,
      known === undefined
        ? count
        : {
            namespace: known.namespace,
            key: known.key,
            isTag: known.isTag,
            reads: known.reads + count.reads,
            writes: known.writes + count.writes,
            limited: known.limited + count.limited,
            load: known.load + count.load,
            waitMs: known.waitMs + count.waitMs,
          },
    );
  }
}

/** Tallies by the start of their period. */
export type HotTallies = ReadonlyMap<number, HotTally>;

/** Returns each key's busiest period, the latest of equals, by weight with the highest first. */
export function peaksIn(tallies: HotTallies): HotPeak[] {
  const peaks = new Map<string, HotPeak>();
  for (const [startMs, { counts }] of tallies)
    for (const [id, count] of counts) {
      const known = peaks.get(id);
      if (
        known === undefined ||
        (weightOf(count) - weightOf(known.count) || startMs - known.startMs) > 0
      )
        peaks.set(id, { startMs, count });
    }
  return [...peaks.values()].sort((a, b) => weightOf(b.count) - weightOf(a.count));
}

/** Groups peaks by their period, with each period's total from `tallies`. */
export function periodsOf(peaks: readonly HotPeak[], tallies: HotTallies): HotPeriod[] {
  return [...new Set(peaks.map(({ startMs }) => startMs))].map((startMs) => ({
    startMs,
    operations: tallies.get(startMs)?.operations ?? 0,
    keys: peaks.filter((peak) => peak.startMs === startMs).map(({ count }) => count),
  }));
}
