import type { Timer } from '../env/clock.js';
import { assert } from '../stdx/assert.js';
import { EventQueue } from './event-queue.js';
import { Trace } from './trace.js';

/**
 * Calls `run` until it returns false, draining all microtasks between calls. It is injected because
 * only the real event loop knows when the microtask queue is empty.
 */
export type Turns = (run: () => boolean) => Promise<void>;

interface ScheduledEvent {
  readonly atMs: number;
  readonly sequence: number;
  run: (() => void) | undefined;
}

/** The step used when a delay would round to zero: one nanosecond. */
const TICK_MS = 1e-6;

/**
 * Runs events in virtual time, ordered by time and then sequence. All microtasks of one event
 * finish before the next event starts.
 */
export class Scheduler {
  /** A hash of the run, to which each event adds its time and sequence number. */
  readonly trace = new Trace();
  readonly #events = new EventQueue<ScheduledEvent>();
  readonly #turns: Turns;
  #nowMs = 0;
  #sequence = 0;
  #executed = 0;

  constructor(turns: Turns) {
    this.#turns = turns;
  }

  /** Virtual milliseconds since the start. */
  nowMs(): number {
    return this.#nowMs;
  }

  /** Returns a scheduler with a time and events of its own. Only one of the two may run at a time. */
  separate(): Scheduler {
    return new Scheduler(this.#turns);
  }

  /** Events run so far. */
  executed(): number {
    return this.#executed;
  }

  /** Schedules `run` once, `delayMs` of virtual time from now. */
  after(delayMs: number, run: () => void): Timer {
    const atMs = laterThan(this.#nowMs, delayMs);
    const event: ScheduledEvent = { atMs, sequence: this.#sequence++, run };
    this.#events.add(atMs, event);
    return {
      cancel: () => {
        event.run = undefined;
      },
    };
  }

  /** Advances virtual time by `durationMs`. */
  async advance(durationMs: number): Promise<void> {
    const endMs = this.#nowMs + durationMs;
    await this.#turns(() => this.#stepUntil(endMs));
    this.#nowMs = endMs;
  }

  /** Runs until `condition` holds. Throws after `limitMs` of virtual time. */
  async until(condition: () => boolean, limitMs: number): Promise<void> {
    const met = await this.reached(condition, limitMs);
    assert(met, `the condition did not come true within ${limitMs} ms of virtual time`);
  }

  /** Runs until `condition` holds or `limitMs` of virtual time passes. Returns whether it holds. */
  async reached(condition: () => boolean, limitMs: number): Promise<boolean> {
    const endMs = this.#nowMs + limitMs;
    let met = false;
    await this.#turns(() => {
      met = condition();
      return !met && this.#stepUntil(endMs);
    });
    return met;
  }

  /**
   * Runs until the promise settles and returns its value. Throws after `limitMs` of virtual time.
   */
  async settle<T>(promise: Promise<T>, limitMs: number): Promise<T> {
    let settled = false;
    const mark = (): void => {
      settled = true;
    };
    promise.then(mark, mark);
    await this.until(() => settled, limitMs);
    return await promise;
  }

  /** Runs the next event. Returns false if none is due by `endMs`. */
  #stepUntil(endMs: number): boolean {
    for (let next = this.#events.peek(); next !== undefined; next = this.#events.peek()) {
      if (next.run !== undefined && next.atMs > endMs) return false;
      this.#events.take();
      if (next.run === undefined) continue;
      this.#nowMs = Math.max(this.#nowMs, next.atMs);
      this.#executed += 1;
      this.trace.time(next.atMs);
      this.trace.number(next.sequence);
      next.run();
      return true;
    }
    return false;
  }
}

/**
 * Ensures that a positive delay advances time. If rounding swallowed it, code that waits for the
 * remainder of a duration would loop forever at one instant.
 */
function laterThan(nowMs: number, delayMs: number): number {
  const atMs = nowMs + Math.max(0, delayMs);
  return delayMs > 0 && atMs === nowMs ? nowMs + TICK_MS : atMs;
}
