import { formatDuration } from '../../stdx/duration.js';
import { badUsage, type KvError } from '../errors.js';
import type { HotKeyView, UncountedNode } from '../hot/hot-views.js';
import { WORK_CLASSES, type WorkClass } from '../pace-limits.js';
import type { ErrorCount, Failures } from './failures.js';

export const LATENCY_LIMITS = {
  /** The time that counts as "now", and the resolution of the history beyond `defaultMs`. */
  periodMs: 10_000,
  defaultMs: 60_000,
  historyMs: 3_600_000,
  /** The slowest peers that a node remembers and reports. */
  peers: 8,
  largeValueBytes: 100_000,
} as const;

/** Work that no get or put waits for. Admin calls count as upkeep, and scripts take no turns. */
export type WorkKind = Exclude<WorkClass, 'admin'> | 'scripts';

export const WORK_KINDS: readonly WorkKind[] = [
  ...WORK_CLASSES.filter((work) => work !== 'admin'),
  'scripts',
];

export type StallCause =
  | 'long turn'
  | 'collection'
  | 'full collection'
  | 'no CPU'
  | 'paused'
  | 'disk read';

export type SlowCause =
  | ('cpu-quota' | 'cpu-steal' | 'cpu-shortage' | 'thread-full' | 'garbage-collection' | 'paused')
  | ('slow-disk' | 'disk-reads' | 'background' | 'slow-link' | 'slow-peer' | 'distance')
  | ('hot-key' | 'large-values' | 'contention' | 'down' | 'unreachable');

export type LatencyCause =
  | SlowCause
  | ('failures' | 'rejections')
  | ('outside' | 'no-requests' | 'few-requests' | 'unknown');

export interface LatencyQuery {
  /** The default is a minute. */
  readonly sinceMs?: number | undefined;
  /** The name or id of the only node to show. */
  readonly node?: string | undefined;
}

/** How long one replica took to answer one coordinator. */
export interface PeerFigures {
  readonly node: string;
  readonly replies: number;
  readonly meanMs: number;
  /** The fastest reply of each second, on average. */
  readonly fastestMs: number;
}

/** What one node measured in some time. proto/kv/v1/latency.proto explains each field. */
export interface LatencyFigures {
  readonly spanMs: number;
  readonly reads: number;
  readonly writes: number;
  readonly readP99Ms?: number | undefined;
  readonly writeP99Ms?: number | undefined;
  readonly slowOperations: number;
  readonly hotOperations: number;
  readonly contendedOperations: number;
  readonly largeOperations: number;
  readonly largeBytes: number;
  readonly cpuShare: number;
  readonly clientShare: number;
  readonly gcShare: number;
  readonly helperShare: number;
  readonly cpuWaitShare: number;
  readonly throttledShare: number;
  readonly stolenShare: number;
  readonly pausedShare: number;
  readonly longTurnShare: number;
  readonly stalledShare: number;
  readonly lagMs: number;
  readonly longestStallMs: number;
  readonly longestStallCause: string;
  readonly longestStallAgeMs?: number | undefined;
  readonly backgroundShare: number;
  readonly background: readonly { readonly kind: string; readonly share: number }[];
  readonly syncs: number;
  readonly syncMeanMs: number;
  readonly syncP99Ms?: number | undefined;
  readonly usualSyncMs?: number | undefined;
  readonly slowSyncs: number;
  readonly slowSyncMs: number;
  readonly diskStalled: boolean;
  readonly cacheHitShare?: number | undefined;
  readonly cacheMisses: number;
  readonly slowMisses: number;
  readonly slowMissMs: number;
  readonly peers: readonly PeerFigures[];
  readonly remoteReplyMs: number;
  readonly errors?: readonly ErrorCount[];
  readonly directOperations?: number | undefined;
  readonly indirect?: readonly { readonly reason: string; readonly operations: number }[];
}

/** Figures with all the lists that their message has. */
type ListedFigures = LatencyFigures & Required<Pick<LatencyFigures, 'errors' | 'indirect'>>;

export function withLists({ errors = [], indirect = [], ...rest }: LatencyFigures): ListedFigures {
  return { errors, indirect, ...rest };
}

/** One answer to the question why the cluster is slow. */
export interface LatencyFinding {
  /** A `LatencyCause`. Later releases may add causes. */
  readonly cause: string;
  readonly nodes: readonly string[];
  readonly message: string;
  readonly hints: readonly string[];
  /** Whether the last 10 seconds show it. */
  readonly ongoing: boolean;
}

export interface NodeLatency {
  readonly node: string;
  /** Absent if the node is among the `uncounted`. */
  readonly figures?: LatencyFigures | undefined;
}

export interface LatencyView extends Failures {
  readonly viewedFrom: string;
  readonly atMs: number;
  readonly sinceMs: number;
  readonly targetMs: number;
  readonly readP99Ms?: number | undefined;
  readonly writeP99Ms?: number | undefined;
  /** Never empty. The first is the diagnosis. */
  readonly findings: readonly LatencyFinding[];
  /** The keys with the most waiters, each in its worst 10 seconds. */
  readonly contendedKeys?: readonly HotKeyView[] | undefined;
  readonly nodes: readonly NodeLatency[];
  readonly uncounted: readonly UncountedNode[];
}

/** A stretch of the past. Ages need no agreement of the clocks. */
export interface LatencyWindow {
  readonly fromAgeMs: number;
  readonly toAgeMs: number;
}

/** One node's figures, with the buckets from which the cluster's percentiles follow. */
export interface MeasuredWindow {
  readonly figures: LatencyFigures;
  readonly readBuckets: readonly number[];
  readonly writeBuckets: readonly number[];
  /** When the period that lost most time ended, and how much it lost. */
  readonly worstAgeMs: number;
  readonly worstLostMs: number;
}

/** The lasting slowness that one node sees. */
export interface SlownessReport {
  readonly nodes: readonly { readonly node: string; readonly evidence: string }[];
  /** Present while the operations that it coordinates miss the target. */
  readonly p99Ms?: number | undefined;
}

export function latencyQueryRefusal({ sinceMs }: LatencyQuery): KvError | undefined {
  const { historyMs } = LATENCY_LIMITS;
  if (sinceMs === undefined || (sinceMs >= 1000 && sinceMs <= historyMs)) return undefined;
  const kept = formatDuration(historyMs);
  return badUsage(`nodes keep their latencies for ${kept}: choose a time from 1s to ${kept}`);
}
