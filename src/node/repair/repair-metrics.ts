import { PACE } from '../../core/pace-limits.js';
import type { RepairReport } from '../../core/repair/repair-views.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import type { ReadLimit } from '../../store/api/access.js';
import type { PaceOfNode } from './repair-pace.js';

/** Counters for the repairs that this node drives. */
export interface RepairMetrics {
  readonly ranges: Counter;
  readonly failures: Counter;
  readonly sent: Counter;
  readonly sentBytes: Counter;
  readonly dropped: Counter;
}

/** Sources for the repair gauges. */
export interface RepairGauges {
  readonly report: () => RepairReport;
  /** The node with the lowest rate limit. */
  readonly slowest: () => PaceOfNode | undefined;
  readonly limit: Pick<ReadLimit, 'total'>;
}

/** Registers the repair metrics. */
export function repairMetrics(metrics: Metrics, gauges: RepairGauges): RepairMetrics {
  const { report, slowest, limit } = gauges;
  const counter = (name: string, help: string): Counter => metrics.counter({ name, help });
  metrics.gaugeFrom(
    {
      name: 'kv_node_repair_oldest_seconds',
      help: 'Time since the least recently repaired range on this node was in sync on all owners; survives restarts.',
    },
    () => (report().repairOldestAgeMs ?? 0) / 1000,
  );
  metrics.gaugeFrom(
    {
      name: 'kv_node_recovering_ranges',
      help: 'Ranges in which this node lost data and that are not yet repaired among all owners; survives restarts.',
    },
    () => {
      const { recovery } = report();
      return recovery === undefined ? 0 : recovery.ranges - recovery.back;
    },
  );
  metrics.gaugeFrom(
    {
      name: 'kv_node_repair_bytes_per_second',
      help: 'Lowest per-node rate limit of the repairs that this node drives; falls while a node is busy.',
    },
    () => slowest()?.bytesPerSecond ?? PACE.repair.max,
  );
  metrics.counterFrom(
    {
      name: 'kv_node_repair_read_entries_total',
      help: 'Index entries that this node read for repairs driven by any node, and to split large slots.',
    },
    () => limit.total.entries,
  );
  metrics.counterFrom(
    {
      name: 'kv_node_repair_read_bytes_total',
      help: 'Bytes of those entries, and of the values that repairs fetched from this node.',
    },
    () => limit.total.bytes,
  );
  return {
    ranges: counter('kv_node_repair_ranges_total', 'Groups of ranges compared and synchronised.'),
    failures: counter(
      'kv_node_repair_failures_total',
      'Repair attempts that failed; they are retried.',
    ),
    sent: counter(
      'kv_node_repair_sent_records_total',
      'Records that repair sent to replicas that lacked them.',
    ),
    sentBytes: counter('kv_node_repair_sent_bytes_total', 'Bytes of records sent by repair.'),
    dropped: counter(
      'kv_node_repair_dropped_records_total',
      'Tombstones that repair purged, and records that it removed because their keys had been deleted.',
    ),
  };
}
