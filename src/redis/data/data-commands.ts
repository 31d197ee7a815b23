import { DataSession } from './data-session.js';
import { PartitionQueues, type DataOptions } from './partition-queues.js';
import { StepRunner } from './step-runner.js';

/** Runs the commands on keys for all connections of one listener. */
export class DataCommands {
  readonly #queues: PartitionQueues;
  #sessions = 0;

  constructor(options: DataOptions) {
    this.#queues = new PartitionQueues(options);
  }

  /** Returns the state of a new connection. It needs no closing. */
  openSession(): DataSession {
    return new DataSession(new StepRunner(this.#queues, ++this.#sessions), this.#queues.options);
  }
}
