import type { Counter, Metrics } from '../../env/metrics.js';

export interface HintMetrics {
  readonly kept: Counter;
  readonly delivered: Counter;
  readonly expired: Counter;
  readonly refused: Counter;
}

/** Sources for the hint gauges. */
export interface HintGauges {
  readonly count: () => number;
  readonly bytes: () => number;
  readonly oldestSeconds: () => number;
  readonly marks: () => number;
}

/** Registers the hint metrics. */
export function hintMetrics(metrics: Metrics, gauges: HintGauges): HintMetrics {
  const gauge = (name: string, help: string, read: () => number): void => {
    metrics.gaugeFrom({ name, help }, read);
  };
  const counter = (name: string, help: string): Counter => metrics.counter({ name, help });
  gauge(
    'kv_node_hints',
    'Hints stored on this node for replicas that missed writes.',
    gauges.count,
  );
  gauge('kv_node_hints_bytes', 'Bytes of hints stored on this node.', gauges.bytes);
  gauge(
    'kv_node_hints_oldest_seconds',
    'Age of the oldest hint on this node; 0 if there are none.',
    gauges.oldestSeconds,
  );
  gauge(
    'kv_node_repair_marked_slots',
    'Ring slots that need repair because hints for them were dropped.',
    gauges.marks,
  );
  return {
    kept: counter('kv_node_hints_kept_total', 'Hints stored.'),
    delivered: counter(
      'kv_node_hints_delivered_total',
      'Hints acknowledged by all their recipients.',
    ),
    expired: counter(
      'kv_node_hints_expired_total',
      'Hints dropped because they expired or were corrupt; their slots are marked for repair.',
    ),
    refused: counter(
      'kv_node_hints_refused_total',
      'Hints rejected because a size limit was reached; their slots are marked for repair.',
    ),
  };
}
