import { OperationWindow } from '../../env/operation-window.js';
import { DataSession } from './data-session.js';
import { Lane, type LaneParts } from './lane.js';
import { PartitionQueues, type DataOptions } from './partition-queues.js';
import { StepRunner } from './step-runner.js';

/** The window doubles with each round trip. A large first round would time out as a whole on a slow node. */
const FIRST_PLACES = 8;

/** Runs the commands on keys for all connections of one listener. */
export class DataCommands {
  readonly #queues: PartitionQueues;
  readonly #laneParts: LaneParts;
  #sessions = 0;

  constructor(options: DataOptions) {
    const { clock, timeoutMs, pauses } = options;
    // Each connection waits for at most one place, which bounds the window's queue.
    const window = new OperationWindow(
      clock,
      { operations: Infinity, bytes: Infinity },
      FIRST_PLACES,
    );
    this.#laneParts = { clock, timeoutMs, window, pauses, progressMs: -Infinity };
    this.#queues = new PartitionQueues(options);
  }

  /** Returns the state of a new connection. It needs no closing. */
  openSession(): DataSession {
    const runner = new StepRunner(this.#queues, ++this.#sessions, new Lane(this.#laneParts));
    return new DataSession(runner, this.#queues.options);
  }
}
