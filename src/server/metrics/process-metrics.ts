import { createHistogram, type Histogram } from 'node:perf_hooks';
import { collectDefaultMetrics, Gauge, type Registry } from 'prom-client';
import type { ThreadSampler } from '../../measures/thread-sampler.js';

const NEVER_MS = 2 ** 31 - 1;
/** What prom-client's metrics show for a loop without any delay. */
const SAMPLE_MS = 10;
const LAGS: Readonly<Record<string, (delays: Histogram) => number>> = {
  min: ({ min }) => min,
  max: ({ max }) => max,
  mean: ({ mean }) => mean,
  stddev: ({ stddev }) => stddev,
  p50: (delays) => delays.percentile(50),
  p90: (delays) => delays.percentile(90),
  p99: (delays) => delays.percentile(99),
};

/** Adds prom-client's default metrics. Its own sampler of the event loop would never let a process rest. */
export function collectProcessMetrics(register: Registry, sampler: ThreadSampler): void {
  collectDefaultMetrics({ register, eventLoopMonitoringPrecision: NEVER_MS });
  const delays = createHistogram();
  sampler.onDelay((delayMs) => delays.record(Math.round((SAMPLE_MS + delayMs) * 1e6)));
  // The first gauge of a scrape sets all of them.
  const collect = (): void => {
    if (delays.count === 0) return;
    for (const { gauge, read } of lags) gauge.set(read(delays) / 1e9);
    delays.reset();
  };
  const lags = Object.entries(LAGS).map(([figure, read]) => {
    const name = `nodejs_eventloop_lag_${figure}_seconds`;
    const help = `The ${figure} of the event loop delays since the last scrape.`;
    register.removeSingleMetric(name);
    return { gauge: new Gauge({ name, help, registers: [register], collect }), read };
  });
}
