import type { Clock, Timer } from './clock.js';
import { ChurnMap } from '../stdx/churn-map.js';
import { LIMITS } from '../core/limits.js';

/** An operation that waits for a flight. It keeps its own timer and cancellation. */
export interface Waiter {
  /** False once it has ended or its deadline has passed. */
  isWaiting(nowMs: number): boolean;
}

/** Ends a flight. `again` take the next one. Call it once, before the callers get their results. */
export type Finish<W> = (again?: readonly W[]) => void;

export interface FlightsParts<W> {
  readonly clock: Clock;
  /** Replaces `flightOverdueMs`, for operations that take longer than a read. */
  readonly overdueMs?: number;
  /** Starts one operation for at least one waiter. They are in the order of their arrival. */
  readonly start: (waiters: readonly W[], finish: Finish<W>) => void;
  /** Ends a waiter that no flight will take, because of `close`. */
  readonly abandon: (waiter: W) => void;
}

/** The flights of one name. */
interface Lane<W> {
  readonly name: string;
  waiting: W[];
  /** The waiters of the latest flight, until it finishes. */
  running: readonly W[] | undefined;
  startedMs: number;
  /** With this many waiters, the next flight has no reason to wait. */
  expected: number;
  wake: { readonly atMs: number; readonly timer: Timer } | undefined;
}

/**
 * Lets operations with the same name share one operation, a flight.
 *
 * **A waiter joins only a flight that has not started.** A running read may already have missed
 * a write that was acknowledged before the waiter arrived.
 *
 * A flight waits for the one before it, but for no longer than `flightOverdueMs`. It also starts
 * `flightGapMs` after that one, unless all callers that were active when it finished are back. So a
 * rising rate makes flights fuller instead of more frequent, and a sequential caller never waits.
 */
export class Flights<W extends Waiter> {
  readonly #parts: FlightsParts<W>;
  readonly #lanes = new ChurnMap<string, Lane<W>>();
  #isClosed = false;

  constructor(parts: FlightsParts<W>) {
    this.#parts = parts;
  }

  /** Adds a waiter to the next flight of this name, which may start during the call. */
  join(name: string, waiter: W): void {
    if (this.#isClosed) {
      this.#parts.abandon(waiter);
      return;
    }
    const lane = this.#laneOf(name);
    lane.waiting.push(waiter);
    this.#advance(lane);
  }

  /** Abandons the waiters without a flight, now and later. Running flights continue. */
  close(): void {
    this.#isClosed = true;
    for (const [name, lane] of this.#lanes.entries()) {
      this.#lanes.delete(name);
      stopTimer(lane);
      for (const waiter of lane.waiting.splice(0)) this.#parts.abandon(waiter);
    }
  }

  #laneOf(name: string): Lane<W> {
    let lane = this.#lanes.get(name);
    if (lane !== undefined) return lane;
    lane = { name, waiting: [], running: undefined, startedMs: 0, expected: 1, wake: undefined };
    this.#lanes.set(name, lane);
    return lane;
  }

  /** Starts the next flight or forgets an idle lane, now or when it is due. */
  #advance(lane: Lane<W>): void {
    const { clock, overdueMs = LIMITS.flightOverdueMs } = this.#parts;
    const nowMs = clock.monotonicMs();
    const atMs = dueMs(lane, overdueMs);
    if (atMs <= nowMs) this.#start(lane, nowMs);
    else if (atMs !== lane.wake?.atMs) {
      stopTimer(lane);
      const timer = clock.after(atMs - nowMs, () => {
        this.#start(lane, clock.monotonicMs());
      });
      lane.wake = { atMs, timer };
    }
  }

  #start(lane: Lane<W>, nowMs: number): void {
    stopTimer(lane);
    const waiters = lane.waiting.filter((waiter) => waiter.isWaiting(nowMs));
    lane.waiting = [];
    lane.running = undefined;
    if (waiters.length === 0) {
      this.#lanes.delete(lane.name);
      return;
    }
    lane.running = waiters;
    lane.startedMs = nowMs;
    this.#parts.start(waiters, (again = []) => {
      if (this.#isClosed) for (const waiter of again) this.#parts.abandon(waiter);
      else this.#finish(lane, waiters, again);
    });
  }

  #finish(lane: Lane<W>, waiters: readonly W[], again: readonly W[]): void {
    const isLatest = lane.running === waiters;
    if (!isLatest && again.length === 0) return;
    if (isLatest) {
      lane.running = undefined;
      lane.expected = waiters.length + lane.waiting.length;
    }
    // The lane of an overdue flight may have been forgotten.
    const current = isLatest ? lane : this.#laneOf(lane.name);
    if (again.length > 0) current.waiting = [...again, ...current.waiting];
    this.#advance(current);
  }
}

function dueMs<W>({ running, waiting, startedMs, expected }: Lane<W>, overdueMs: number): number {
  if (running !== undefined) return startedMs + overdueMs;
  return expected === 1 || waiting.length >= expected ? -Infinity : startedMs + LIMITS.flightGapMs;
}

function stopTimer<W>(lane: Lane<W>): void {
  lane.wake?.timer.cancel();
  lane.wake = undefined;
}
