import { OperationWindow } from '../../env/operation-window.js';
import { DataSession } from './data-session.js';
import { JobQueues, type DataOptions } from './job-queues.js';
import { JobRouter } from './job-router.js';
import { WindowShare, type WindowShareParts } from './window-share.js';

/** The window doubles with each round trip. A large first round would time out as a whole on a slow node. */
const FIRST_PLACES = 8;

/** Runs the commands on keys for all connections of one listener. */
export class DataCommands {
  readonly #queues: JobQueues;
  readonly #shareParts: WindowShareParts;
  #sessions = 0;

  constructor(options: DataOptions) {
    const { clock, timeoutMs, pauses } = options;
    // Each connection waits for at most one place, which bounds the window's queue.
    const window = new OperationWindow(
      clock,
      { operations: Infinity, bytes: Infinity },
      FIRST_PLACES,
    );
    this.#shareParts = { clock, timeoutMs, window, pauses, progressMs: -Infinity };
    this.#queues = new JobQueues(options);
  }

  /** Returns the state of a new connection. It needs no closing. */
  openSession(): DataSession {
    const runner = new JobRouter(this.#queues, ++this.#sessions, new WindowShare(this.#shareParts));
    return new DataSession(runner, this.#queues.options);
  }
}
