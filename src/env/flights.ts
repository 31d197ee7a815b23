import type { Clock, Timer } from './clock.js';
import { ChurnMap } from '../stdx/churn-map.js';
import { LIMITS } from '../core/limits.js';

/** An operation that waits for a flight. It keeps its own timer and cancellation. */
export interface Passenger {
  /** False once it has ended or its deadline has passed. */
  isWaiting(nowMs: number): boolean;
}

/** Ends a flight. `again` take the next one. Call it once, before the callers get their results. */
export type Land<P> = (again?: readonly P[]) => void;

export interface FlightsParts<P> {
  readonly clock: Clock;
  /** Replaces `flightOverdueMs`, for operations that take longer than a read. */
  readonly overdueMs?: number;
  /** Starts one operation for at least one passenger. They are in the order of their arrival. */
  readonly fly: (passengers: readonly P[], land: Land<P>) => void;
  /** Ends a passenger that no flight will take, because of `close`. */
  readonly abandon: (passenger: P) => void;
}

/** The flights of one name. */
interface Lane<P> {
  readonly name: string;
  waiting: P[];
  /** The passengers of the latest flight, until it lands. */
  flying: readonly P[] | undefined;
  startedMs: number;
  /** With this many passengers, the next flight has no reason to wait. */
  expected: number;
  wake: { readonly atMs: number; readonly timer: Timer } | undefined;
}

/**
 * Lets operations with the same name share one operation, a flight.
 *
 * **A passenger joins only a flight that has not started.** A running read may already have missed
 * a write that was acknowledged before the passenger arrived.
 *
 * A flight waits for the one before it, but for no longer than `flightOverdueMs`. It also starts
 * `flightGapMs` after that one, unless all callers that were active when it landed are back. So a
 * rising rate makes flights fuller instead of more frequent, and a sequential caller never waits.
 */
export class Flights<P extends Passenger> {
  readonly #parts: FlightsParts<P>;
  readonly #lanes = new ChurnMap<string, Lane<P>>();
  #isClosed = false;

  constructor(parts: FlightsParts<P>) {
    this.#parts = parts;
  }

  /** Adds a passenger to the next flight of this name, which may start during the call. */
  join(name: string, passenger: P): void {
    if (this.#isClosed) {
      this.#parts.abandon(passenger);
      return;
    }
    const lane = this.#laneOf(name);
    lane.waiting.push(passenger);
    this.#advance(lane);
  }

  /** Abandons the passengers that wait, now and later. Running flights continue. */
  close(): void {
    this.#isClosed = true;
    for (const [name, lane] of this.#lanes.entries()) {
      this.#lanes.delete(name);
      stopTimer(lane);
      for (const passenger of lane.waiting.splice(0)) this.#parts.abandon(passenger);
    }
  }

  #laneOf(name: string): Lane<P> {
    let lane = this.#lanes.get(name);
    if (lane !== undefined) return lane;
    lane = { name, waiting: [], flying: undefined, startedMs: 0, expected: 1, wake: undefined };
    this.#lanes.set(name, lane);
    return lane;
  }

  /** Starts the next flight or forgets an idle lane, now or when it is due. */
  #advance(lane: Lane<P>): void {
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

  #start(lane: Lane<P>, nowMs: number): void {
    stopTimer(lane);
    const passengers = lane.waiting.filter((passenger) => passenger.isWaiting(nowMs));
    lane.waiting = [];
    lane.flying = undefined;
    if (passengers.length === 0) {
      this.#lanes.delete(lane.name);
      return;
    }
    lane.flying = passengers;
    lane.startedMs = nowMs;
    this.#parts.fly(passengers, (again = []) => {
      if (this.#isClosed) for (const passenger of again) this.#parts.abandon(passenger);
      else this.#land(lane, passengers, again);
    });
  }

  #land(lane: Lane<P>, passengers: readonly P[], again: readonly P[]): void {
    const isLatest = lane.flying === passengers;
    if (!isLatest && again.length === 0) return;
    if (isLatest) {
      lane.flying = undefined;
      lane.expected = passengers.length + lane.waiting.length;
    }
    // The lane of an overdue flight may have been forgotten.
    const current = isLatest ? lane : this.#laneOf(lane.name);
    if (again.length > 0) current.waiting = [...again, ...current.waiting];
    this.#advance(current);
  }
}

function dueMs<P>({ flying, waiting, startedMs, expected }: Lane<P>, overdueMs: number): number {
  if (flying !== undefined) return startedMs + overdueMs;
  return expected === 1 || waiting.length >= expected ? -Infinity : startedMs + LIMITS.flightGapMs;
}

function stopTimer<P>(lane: Lane<P>): void {
  lane.wake?.timer.cancel();
  lane.wake = undefined;
}
