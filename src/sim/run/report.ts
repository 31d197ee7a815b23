import type { FeedCounts } from '../feed/feed-watch.js';
import type { Available } from './availability-watch.js';
import type { Fault, ScheduledFault } from '../faults/fault.js';
import type { Traffic } from '../network.js';
import type { TrafficCounts } from '../traffic/traffic-counts.js';
import type { HistoryOperation, Violation } from '../workload/history.js';
import type { Excused } from './findings.js';
import type { RingChanges } from './ring-operator.js';
import type { TimelineEntry } from './timeline.js';
import type { ViewBytes } from './view-reader.js';
import type { Forgotten } from './watermark-watch.js';

/** The statistics and violations of one simulator run. */
export interface SimReport {
  readonly seed: number;
  readonly nodes: number;
  readonly hosts?: number | undefined;
  readonly racks: number | undefined;
  readonly dcs: number | undefined;
  readonly clients: number;
  /** Virtual time of the workload. */
  readonly minutes: number;
  /** Tombstone grace period. */
  readonly graceMs: number;
  /** Virtual time of the whole run. */
  readonly virtualMs: number;
  /** Number of scheduler events executed. */
  readonly events: number;
  /** Hash of all events in the run. */
  readonly traceHash: string;
  readonly operations: {
    readonly total: number;
    readonly acknowledged: number;
    readonly failed: number;
    readonly unknown: number;
  };
  /** Number of faults that took effect, by kind. */
  readonly faults: Readonly<Partial<Record<Fault['kind'], number>>>;
  readonly schedule: readonly ScheduledFault[];
  /** How often each buggify point fired. */
  readonly buggified: Readonly<Record<string, number>>;
  readonly traffic: Traffic;
  /** Node starts after the initial boot. */
  readonly restarts: number;
  readonly epochs: number;
  /** Coverage of the linearizability checker. */
  readonly linearized: {
    readonly keys: number;
    readonly operations: number;
    readonly undecided: number;
  };
  /** Coverage of `level-unavailable`. */
  readonly available: Available;
  readonly excused: Excused;
  readonly trafficCounts: TrafficCounts;
  /** Absent without a change feed. */
  readonly feed?: FeedCounts | undefined;
  /** Ring changes requested, by kind. */
  readonly ringChanges: RingChanges;
  /** Counts of data that nodes removed permanently. */
  readonly forgotten: Forgotten;
  readonly viewBytes: ViewBytes;
  readonly violations: readonly Violation[];
  readonly history: readonly HistoryOperation[];
  readonly timeline: readonly TimelineEntry[];
}

/** Counts client operations by outcome. Unfinished ones count only towards the total. */
export function operationTally(history: readonly HistoryOperation[]): SimReport['operations'] {
  let acknowledged = 0;
  let failed = 0;
  let unknown = 0;
  for (const { end } of history) {
    if (end === undefined) continue;
    if (end.result.kind !== 'failed') acknowledged += 1;
    else if (end.result.outcome === 'unknown') unknown += 1;
    else failed += 1;
  }
  return { total: history.length, acknowledged, failed, unknown };
}
