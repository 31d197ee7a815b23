import type { Clock } from '../../../src/env/clock.js';
import { LatencyMeter } from '../../../src/measures/latency-meter.js';
import { WorkScheduler } from '../../../src/pacing/work-scheduler.js';

/** A scheduler whose steps take no CPU, and that has the lowest budget while there are clients. */
export function lowestBudget(clock: Clock, hasClients: () => boolean): WorkScheduler {
  const budget = { share: 0, leastFactor: 1, clientShare: 0 };
  return new WorkScheduler({
    clock,
    meter: new LatencyMeter(clock),
    facts: { loopBusyMs: () => 0 },
    budget: () => (hasClients() ? budget : undefined),
  });
}
