import type { SimReport } from '../../sim/run/report.js';
import type { SimHost, SimOptions } from '../../sim/run/sim-options.js';
import { simulate } from '../../sim/run/simulate.js';

/** Called now and then with the virtual time of a run that has passed, of all that will. */
export type TellPassed = NonNullable<SimHost['tell']>;

/** Where simulations run: in this thread, or in several beside it. */
export interface SimRunner {
  /** Runs that may be asked for before the first of them has ended. */
  readonly ahead: number;
  run(options: SimOptions, tell?: TellPassed): Promise<SimReport>;
}

/** One simulation after the other, in this thread. */
export function inThisThread(host: SimHost): SimRunner {
  return { ahead: 1, run: (options, tell) => simulate(options, { ...host, tell }) };
}
