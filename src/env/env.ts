import type { AuditSink } from './audit.js';
import type { Background } from './background.js';
import type { Buggify } from './buggify.js';
import type { Clock } from './clock.js';
import type { Logger } from './log.js';
import type { Metrics } from './metrics.js';
import type { ProcessFacts } from './process-facts.js';
import type { Random } from './random.js';
import type { Disk, RecordDisk } from './storage.js';
import type { ThreadProbe } from './thread-probe.js';
import type { NodeTls } from './tls.js';
import type { Transport } from './transport.js';

/** All of a node's external dependencies. */
export interface NodeEnv {
  readonly clock: Clock;
  readonly random: Random;
  readonly disk: Disk;
  /** The record log and its index, on `disk`. */
  readonly records: RecordDisk;
  readonly transport: Transport;
  /** Absent if the transport cannot encrypt. */
  readonly tls?: NodeTls | undefined;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly facts: ProcessFacts;
  /** Without it, as in the simulator, the node keeps no history of its latency and raises no alert on it. */
  readonly probe?: ThreadProbe | undefined;
  /** Gives background work its turns. The node supplies it. */
  readonly background?: Background | undefined;
  /** Absent in the simulator. */
  readonly audit?: AuditSink | undefined;
  /** Lets the simulator force unlikely branches. Always false in production. */
  readonly buggify: Buggify;
  /**
   * Terminates the process or simulated node after a fatal error, such as a removed or cloned
   * identity. Called at most once, after the node has stopped serving.
   */
  readonly fatal: (error: Error) => void;
}
