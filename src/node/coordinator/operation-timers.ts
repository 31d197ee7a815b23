import type { Clock, Timer } from '../../env/clock.js';
import { LinkedList } from '../../stdx/linked-list.js';

/** The target of a timer. An operation has one timer and resets it for each stage. */
export interface Timed {
  onTimer(): void;
}

/** An operation's entry in the timing wheel. */
export class OperationTimer {
  readonly owner: Timed;
  /** The tick at which the timer is due; undefined while it is not set. */
  tick: number | undefined;
  previous: OperationTimer | undefined;
  next: OperationTimer | undefined;

  constructor(owner: Timed) {
    this.owner = owner;
  }
}

/** A power of two, so that the low bits of a tick select its slot. */
const SLOTS = 512;

/**
 * Multiplexes all operation deadlines of a node onto one environment timer.
 *
 * This is a hashed timing wheel (Varghese and Lauck, 1987), so setting and cancelling cost O(1). A
 * timer fires up to one tick late, never early.
 */
export class OperationTimers {
  readonly #clock: Clock;
  readonly #stepMs: number;
  // Timers of the same tick fire in the order they were set.
  readonly #slots: readonly LinkedList<OperationTimer>[];
  #size = 0;
  /** The last tick processed. */
  #cursor = 0;
  #armed: { readonly tick: number; readonly timer: Timer } | undefined;

  constructor(clock: Clock, stepMs: number) {
    this.#clock = clock;
    this.#stepMs = stepMs;
    this.#slots = Array.from({ length: SLOTS }, () => new LinkedList<OperationTimer>());
  }

  /** Number of pending timers. */
  get size(): number {
    return this.#size;
  }

  /**
   * Schedules the timer for monotonic time `atMs`, replacing any earlier setting. It fires up to
   * one tick late.
   */
  set(timer: OperationTimer, atMs: number): void {
    this.cancel(timer);
    if (this.#size === 0) this.#cursor = this.#tickOf(this.#clock.monotonicMs());
    const tick = Math.max(Math.ceil(atMs / this.#stepMs), this.#cursor + 1);
    timer.tick = tick;
    this.#slotOf(tick).add(timer);
    this.#size += 1;
    if (this.#armed === undefined || tick < this.#armed.tick) this.#arm(tick);
  }

  /** Cancels the timer if it is pending. */
  cancel(timer: OperationTimer): void {
    if (timer.tick === undefined) return;
    this.#slotOf(timer.tick).delete(timer);
    timer.tick = undefined;
    this.#size -= 1;
  }

  /** Cancels all timers. */
  close(): void {
    for (const slot of this.#slots) for (const timer of slot.toArray()) this.cancel(timer);
    this.#armed?.timer.cancel();
    this.#armed = undefined;
  }

  #arm(tick: number): void {
    this.#armed?.timer.cancel();
    const delayMs = Math.max(0, tick * this.#stepMs - this.#clock.monotonicMs());
    const timer = this.#clock.after(delayMs, () => {
      this.#armed = undefined;
      this.#run();
    });
    this.#armed = { tick, timer };
  }

  #run(): void {
    const now = this.#tickOf(this.#clock.monotonicMs());
    // After a long stall, visit each slot once rather than once per revolution.
    const first = Math.max(this.#cursor + 1, now - SLOTS + 1);
    this.#cursor = Math.max(this.#cursor, now);
    for (let tick = first; tick <= now; tick++) this.#runSlot(tick, now);
    if (this.#size === 0) return;
    // A callback above may have armed the wheel for a later tick.
    const next = this.#nextTick();
    if (this.#armed === undefined || next < this.#armed.tick) this.#arm(next);
  }

  #runSlot(tick: number, now: number): void {
    for (const timer of this.#slotOf(tick).toArray()) {
      // Skip timers of a later revolution. A timer that a callback resets is also due after `now`.
      if (timer.tick === undefined || timer.tick > now) continue;
      this.cancel(timer);
      timer.owner.onTimer();
    }
  }

  /**
   * Returns the next tick with a non-empty slot. If its timers belong to a later revolution, that
   * costs one extra wake-up.
   */
  #nextTick(): number {
    let tick = this.#cursor + 1;
    while (this.#slotOf(tick).first === undefined) tick += 1;
    return tick;
  }

  #tickOf(atMs: number): number {
    return Math.floor(atMs / this.#stepMs);
  }

  #slotOf(tick: number): LinkedList<OperationTimer> {
    return this.#slots[tick % SLOTS]!;
  }
}
