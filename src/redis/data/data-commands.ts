import type { Clock } from '../../env/clock.js';
import type { Metrics } from '../../env/metrics.js';
import type { Random } from '../../env/random.js';
import { DataSession } from './data-session.js';
import type { PrepareScript } from './script-step.js';

export interface DataOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly metrics: Metrics;
  /** The time that a command has from its turn. */
  readonly timeoutMs: number;
  /** Refuses to split a write over several partitions. */
  readonly isStrict: boolean;
  /** Without it, scripts are refused. */
  readonly prepareScript?: PrepareScript | undefined;
}

/** Runs the commands on keys for all connections of one listener. */
export class DataCommands {
  readonly options: DataOptions;

  constructor(options: DataOptions) {
    this.options = options;
  }

  /** Returns the state of a new connection. It needs no closing. */
  openSession(): DataSession {
    return new DataSession();
  }
}
