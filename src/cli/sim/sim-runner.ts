import type { SimReport } from '../../sim/run/report.js';
import type { SimHost, SimOptions } from '../../sim/run/sim-options.js';
import { simulate } from '../../sim/run/simulate.js';

/** Called periodically with a run's elapsed and total virtual time. */
export type OnElapsed = NonNullable<SimHost['onProgress']>;

/** Runs simulations in this thread or in worker threads. */
export interface SimRunner {
  /** Maximum number of outstanding runs. */
  readonly ahead: number;
  run(options: SimOptions, onProgress?: OnElapsed): Promise<SimReport>;
}

/** Runs simulations one at a time in this thread. */
export function inThisThread(host: SimHost): SimRunner {
  return { ahead: 1, run: (options, onProgress) => simulate(options, { ...host, onProgress }) };
}
