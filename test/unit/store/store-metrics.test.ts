import { expect, it } from 'vitest';
import type { LogFigures } from '../../../src/core/views/log-views.js';
import { MetricsRecorder } from '../../../src/sim/recorders.js';
import { storeMetrics } from '../../../src/store/store-metrics.js';

const LOG: LogFigures = {
  ...{ segments: 3, bytes: 140, neededBytes: 100, writtenBytes: 170, indexedBytes: 10 },
  ...{ movedBytes: 60, freedSegments: 1, freedBytes: 30, stuckSegments: 2, stuckBytes: 80 },
  ...{ migration: { leftBytes: 7, waitsFor: '' }, rebuilt: 'a table was missing' },
};

const reported = (log: LogFigures): readonly number[] => {
  const metrics = new MetricsRecorder();
  const corrupt = { rotten: 0, unhealed: 0 };
  storeMetrics(metrics, {
    ...{ queueBytes: () => 0, sequence: () => 0, corrupt: () => corrupt, log: () => log },
    compressionRatio: () => 1,
  });
  const gauges = ['bytes', 'needed_bytes', 'stuck_segments', 'migration_bytes', 'index_rebuilt'];
  const counters = ['written_bytes_total', 'moved_bytes_total', 'freed_bytes_total'];
  return [...gauges, ...counters].map((name) => metrics.value(`kv_store_log_${name}`));
};

it('store metrics export the record log statistics', () => {
  expect(reported(LOG)).toEqual([140, 100, 2, 7, 1, 170, 60, 30]);
});
