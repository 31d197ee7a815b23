import { KvError } from '../../core/errors.js';
import type { Waiter } from '../../env/flights.js';
import { byteText } from '../../stdx/byte-text.js';
import {
  OperationTimer,
  type OperationTimers,
  type TimedOperation,
} from '../routing/operation-timers.js';

/** What a read task and a write task have in common. */
interface Task<R> {
  readonly deadlineMs: number;
  readonly done: (result: R | KvError) => void;
}

/** A client's operation that shares a flight. It ends once, by its own deadline. */
export abstract class FlightWaiter<R, T extends Task<R>> implements Waiter, TimedOperation {
  readonly task: T;
  readonly #timers: OperationTimers;
  readonly #timer = new OperationTimer(this);
  #isOver = false;

  constructor(timers: OperationTimers, task: T) {
    this.#timers = timers;
    this.task = task;
    this.startTimer();
  }

  /** Ends the operation at its deadline. */
  abstract onTimer(): void;

  isWaiting(nowMs: number): boolean {
    return !this.#isOver && nowMs < this.task.deadlineMs;
  }

  startTimer(): void {
    this.#timers.set(this.#timer, this.task.deadlineMs);
  }

  stopTimer(): void {
    this.#timers.cancel(this.#timer);
  }

  end(result: R | KvError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.stopTimer();
    this.task.done(result);
  }
}

/**
 * Names the flights of a key at one level. The level is the client's text, so its length is
 * included: otherwise another level and key could give the same name.
 */
export function flightName(of: { namespace: string; level: string; key: Uint8Array }): string {
  return `${of.namespace} ${of.level.length} ${of.level}${byteText(of.key)}`;
}

/** Builds the error for an operation that still waits for a flight at shutdown. */
export function stopping(): KvError {
  return new KvError('KV_NOT_READY', 'the node is stopping; use another node');
}
