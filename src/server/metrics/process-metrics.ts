import { collectDefaultMetrics, Gauge, type Registry } from 'prom-client';
import { watchLoopDelay, type LoopDelays } from '../process/loop-delay.js';

const NEVER_MS = 2 ** 31 - 1;
const LAGS: Readonly<Record<string, (delays: LoopDelays) => number>> = {
  min: ({ min }) => min,
  max: ({ max }) => max,
  mean: ({ mean }) => mean,
  stddev: ({ stddev }) => stddev,
  p50: (delays) => delays.percentile(50),
  p90: (delays) => delays.percentile(90),
  p99: (delays) => delays.percentile(99),
};

/** Adds prom-client's default metrics. Its own sampler of the event loop would never let a process rest. */
export function collectProcessMetrics(register: Registry): void {
  collectDefaultMetrics({ register, eventLoopMonitoringPrecision: NEVER_MS });
  const delays = watchLoopDelay();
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
