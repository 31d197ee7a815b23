import { formatDuration } from '../../stdx/duration.js';
import { badUsage, type KvError } from '../errors.js';
import { HOT_LIMITS } from './hot-limits.js';

/** Which of the busiest keys to return. */
export interface HotQuery {
  /** Returns each key's busiest 10 seconds within this time, instead of the last 10 seconds. */
  readonly sinceMs?: number | undefined;
  /** Default: all namespaces. */
  readonly namespace?: string | undefined;
  /** Default: 20. */
  readonly limit?: number | undefined;
}

/** One row of `kv hot`. Its rates are lower bounds, summed over the nodes that coordinate. */
export interface HotKeyView {
  readonly namespace: string;
  /** Undefined unless the caller may read the namespace. */
  readonly key?: Uint8Array | undefined;
  /** The row stands for all keys with a hash tag, and `key` is the tag without its braces. */
  readonly isTag: boolean;
  readonly readsPerSecond: number;
  readonly writesPerSecond: number;
  /** How many of these a limit refused. */
  readonly limitedPerSecond: number;
  /** Operations, each counted once more for each 16 KiB. */
  readonly loadPerSecond: number;
  /** The calls that waited for the key's locks, on average. */
  readonly waiters: number;
  /** The key's fraction of all operations. */
  readonly share: number;
  /** Names of the nodes that store the key now. */
  readonly replicas: readonly string[];
  /** With `sinceMs`: when the 10 seconds began. */
  readonly peakAtMs?: number | undefined;
}

/** A node whose operations are not included. */
export interface UncountedNode {
  readonly node: string;
  /** `down` or `unreachable`. */
  readonly cause: string;
}

/** The busiest keys of a cluster. */
export interface HotView {
  readonly viewedFrom: string;
  readonly atMs: number;
  /** By load and waiters, highest first. */
  readonly keys: readonly HotKeyView[];
  /** The number of nodes whose operations are included. */
  readonly nodes: number;
  readonly uncounted: readonly UncountedNode[];
}

/** A very busy key, without anything that identifies it. Its rates are those of all nodes. */
export interface HotKeyReport {
  readonly namespace: string;
  readonly isTag: boolean;
  readonly operationsPerSecond: number;
  readonly loadPerSecond: number;
}

/** Returns the error for a query that is out of range, or undefined. */
export function hotQueryRefusal({ sinceMs, limit }: HotQuery): KvError | undefined {
  const { periodMs, historyMs, maxRows } = HOT_LIMITS;
  if (limit !== undefined && !(Number.isInteger(limit) && limit >= 1 && limit <= maxRows))
    return badUsage(`the limit must be from 1 to ${maxRows} keys`);
  if (sinceMs === undefined || (sinceMs >= periodMs && sinceMs <= historyMs)) return undefined;
  const range = `${formatDuration(periodMs)} to ${formatDuration(historyMs)}`;
  return badUsage(`the history of hot keys covers the last ${range}: choose a time in that range`);
}

/** Whether calls wait for a row's key. */
export function isContended({ waiters }: HotKeyView): boolean {
  return waiters >= HOT_LIMITS.contendedWaiters;
}
