import type { KvClient } from '../../client/client.js';
import type { LevelWatch } from '../data-centres/level-watch.js';
import type { ScheduledFault } from '../faults/fault.js';
import type { SimProcess } from '../sim-process.js';
import type { Findings } from './findings.js';
import type { SimReport } from './report.js';
import type { SimOptions } from './sim-options.js';
import type { World } from './world.js';

/** A client library instance on a machine that the fault schedule can pause, skew and cut off. */
export interface ModeClient {
  readonly name: string;
  readonly client: KvClient;
  readonly process: SimProcess;
}

export interface ModeParts {
  readonly world: World;
  readonly findings: Findings;
  readonly options: SimOptions;
  readonly schedule: readonly ScheduledFault[];
  readonly levels: LevelWatch;
}

/** The workload and checks of a namespace mode. It runs instead of the `lww` workload. */
export interface ModeWorkload {
  /** Creates a namespace named after the mode and starts the clients. Faults begin afterwards. */
  start(clients: readonly ModeClient[]): Promise<void>;
  /** Stops issuing operations. Pending ones continue. */
  stop(): void;
  /** Runs the final reads on the healed cluster. */
  audit(auditor: ModeClient): Promise<void>;
  /** Checks the history, even of an aborted run, and returns its statistics. */
  check(): Pick<SimReport, 'operations' | 'linearized'>;
}
