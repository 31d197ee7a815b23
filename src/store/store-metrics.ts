import type { CorruptionReport } from '../core/views/damage-views.js';
import type { LogFigures } from '../core/views/log-views.js';
import type { Metrics, Observer, Counter } from '../env/metrics.js';

export interface StoreMetrics {
  readonly batches: Counter;
  readonly mutations: Observer;
  readonly batchBytes: Observer;
  readonly syncSeconds: Observer;
  readonly corrupt: Counter;
}

const COUNTS = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096];
const SIZES = [256, 1024, 4096, 16_384, 65_536, 262_144, 1_048_576, 4_194_304];
const SECONDS = [0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5];

/** Registers the metrics of one shard. */
export function storeMetrics(
  metrics: Metrics,
  read: {
    readonly queueBytes: () => number;
    readonly sequence: () => number;
    readonly corrupt: () => CorruptionReport;
    readonly log: () => LogFigures;
    readonly compressionRatio: () => number;
  },
): StoreMetrics {
  metrics.gaugeFrom(
    { name: 'kv_store_queue_bytes', help: 'Bytes of mutations queued or being written.' },
    read.queueBytes,
  );
  metrics.gaugeFrom(
    { name: 'kv_store_sequence', help: 'Sequence number of the last durable batch.' },
    read.sequence,
  );
  metrics.gaugeFrom(
    {
      name: 'kv_store_rotten_copies',
      help: 'Distinct records that failed their checksum in the last day.',
    },
    () => read.corrupt().rotten,
  );
  metrics.gaugeFrom(
    {
      name: 'kv_store_unhealed_copies',
      help: 'Corrupt records seen in the last day that are not healed yet.',
    },
    () => read.corrupt().unhealed,
  );
  metrics.gaugeFrom(
    { name: 'kv_store_compression_ratio', help: 'Stored size of the records over their own size.' },
    read.compressionRatio,
  );
  logMetrics(metrics, read.log);
  return {
    batches: metrics.counter({ name: 'kv_store_batches_total', help: 'Synced batches.' }),
    mutations: metrics.histogram(
      { name: 'kv_store_batch_mutations', help: 'Mutations per batch.' },
      COUNTS,
    ),
    batchBytes: metrics.histogram(
      { name: 'kv_store_batch_bytes', help: 'Bytes per batch.' },
      SIZES,
    ),
    syncSeconds: metrics.histogram(
      { name: 'kv_store_sync_seconds', help: 'Time to write and sync one batch.' },
      SECONDS,
    ),
    corrupt: metrics.counter({
      name: 'kv_store_corrupt_records_total',
      help: 'Times that a record failed its checksum or could not be read.',
    }),
  };
}

/** Registers the record log metrics. */
function logMetrics(metrics: Metrics, read: () => LogFigures): void {
  const gauge = (name: string, help: string, of: (log: LogFigures) => number): void => {
    metrics.gaugeFrom({ name, help }, () => of(read()));
  };
  const counter = (name: string, help: string, of: (log: LogFigures) => number): void => {
    metrics.counterFrom({ name, help }, () => of(read()));
  };
  gauge('kv_store_log_bytes', 'Size of the record log.', ({ bytes }) => bytes);
  gauge(
    'kv_store_log_needed_bytes',
    'Live bytes in the record log. The rest is garbage.',
    ({ neededBytes }) => neededBytes,
  );
  gauge(
    'kv_store_serial_bytes',
    'Space of the receipts and other Paxos state of serial namespaces.',
    ({ serialBytes }) => serialBytes ?? 0,
  );
  gauge(
    'kv_store_log_stuck_segments',
    'Log segments that cannot be freed because they are partly damaged.',
    ({ stuckSegments }) => stuckSegments,
  );
  gauge(
    'kv_store_log_migration_bytes',
    'Bytes of format 1 values still to be moved into the record log.',
    ({ migration }) => migration?.leftBytes ?? 0,
  );
  gauge(
    'kv_store_log_index_rebuilt',
    '1 if a damaged index was rebuilt from the log at startup.',
    ({ rebuilt }) => Number(rebuilt !== undefined),
  );
  counter(
    'kv_store_log_written_bytes_total',
    'Bytes written to the log.',
    ({ writtenBytes }) => writtenBytes,
  );
  counter(
    'kv_store_log_moved_bytes_total',
    'Bytes rewritten by garbage collection to free log segments.',
    ({ movedBytes }) => movedBytes,
  );
  counter(
    'kv_store_log_freed_bytes_total',
    'Bytes of log segments freed.',
    ({ freedBytes }) => freedBytes,
  );
}
