import type { Clock, Timer } from '../../env/clock.js';
import { LinkedList } from '../../stdx/linked-list.js';

/** The target of a timer. An operation has one timer and resets it for each stage. */
export interface TimedOperation {
  onTimer(): void;
}

/** An operation's entry in the timing wheel. */
export class OperationTimer {
  readonly owner: TimedOperation;
  /** The tick at which the timer is due; undefined while it is not set. */
  tick: number | undefined;
  previous: OperationTimer | undefined;
  next: OperationTimer | undefined;

  constructor(owner: TimedOperation) {
    this.owner = owner;
  }
}

/** A power of two, so that the low bits of a tick select its slot. */
const SLOTS = 512;
/** A wake-up that is late by more than this shows that the process stalled. */
const STALLED_MS = 2;
/** After a stall, the replicas get the lost time back, up to this much. */
const GRACE_MS = 5;

/**
 * Multiplexes all operation deadlines of a node onto one environment timer.
 *
 * This is a hashed timing wheel (Varghese and Lauck, 1987), so setting and cancelling cost O(1). A
 * timer fires up to one tick late, never early. The node wakes for the earliest timer only, not for
 * every tick.
 *
 * A node must not blame its own stall on others. So replies that have arrived are handled before a
 * timer fires, and after a stall the requests that could not leave get a moment too.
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
  #wasStalled = false;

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
    this.#remove(timer);
    if (this.#size === 0) this.#cursor = this.#tickOf(this.#clock.monotonicMs());
    const tick = Math.max(Math.ceil(atMs / this.#stepMs), this.#cursor + 1);
    timer.tick = tick;
    this.#slotOf(tick).add(timer);
    this.#size += 1;
    if (this.#armed === undefined || (tick < this.#armed.tick && !this.#wasStalled))
      this.#arm(tick);
  }

  /** Cancels the timer if it is pending. */
  cancel(timer: OperationTimer): void {
    this.#remove(timer);
    if (this.#size > 0) return;
    // Otherwise each sparse read would wake the node once more, for a hedge that it did not need.
    this.#disarm();
    this.#wasStalled = false;
  }

  #remove(timer: OperationTimer): void {
    if (timer.tick === undefined) return;
    this.#slotOf(timer.tick).delete(timer);
    timer.tick = undefined;
    this.#size -= 1;
  }

  /** Cancels all timers. */
  close(): void {
    for (const slot of this.#slots) for (const timer of slot.toArray()) this.cancel(timer);
    this.#disarm();
  }

  #arm(tick: number): void {
    this.#armed?.timer.cancel();
    const delayMs = Math.max(0, tick * this.#stepMs - this.#clock.monotonicMs());
    const timer = this.#clock.after(delayMs, () => {
      this.#wake(tick);
    });
    this.#armed = { tick, timer };
  }

  #wake(tick: number): void {
    const nowMs = this.#clock.monotonicMs();
    const now = this.#tickOf(nowMs);
    const lostMs = nowMs - tick * this.#stepMs;
    // Give the grace only once in a row, or a busy node would never fire a timer.
    this.#wasStalled = lostMs > STALLED_MS && !this.#wasStalled && this.#size > 0;
    if (this.#wasStalled) this.#arm(Math.ceil((nowMs + Math.min(lostMs, GRACE_MS)) / this.#stepMs));
    else if (this.#size === 0 || this.#clock.afterReads === undefined) this.#run(now);
    else
      this.#clock.afterReads(() => {
        this.#run(now);
      });
  }

  #disarm(): void {
    this.#armed?.timer.cancel();
    this.#armed = undefined;
  }

  #run(now: number): void {
    this.#disarm();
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
    const slot = this.#slotOf(tick);
    if (slot.first === undefined) return;
    for (const timer of slot.toArray()) {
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
