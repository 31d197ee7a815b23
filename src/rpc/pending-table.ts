import type { Clock, Timer } from '../env/clock.js';
import { filled } from '../stdx/filled.js';

const ENTRIES_MAX = 0x10_0000;
/** Timer granularity. An entry expires at most this long after its deadline. */
const STEP_MS = 5;
/**
 * A timer this late means that the process was paused. Replies received during the pause are read
 * before entries expire.
 */
const STALLED_MS = 50;

/** A request that awaits a reply until a deadline. */
export interface Awaited {
  /** On the monotonic clock. */
  readonly deadlineMs: number;
  /** Called once, if the deadline passes without a reply. */
  expire(): void;
}

/**
 * The pending requests of one stream, indexed by id and sharing one timer. Ids only increase, so a
 * late reply cannot match a newer request.
 */
export class PendingTable<T extends Awaited> {
  readonly #clock: Clock;
  /** An entry is in slot `id % length`. At most half of the slots are in use. */
  #slots = filled<T | undefined>(16, undefined);
  #ids = new Float64Array(16);
  #nextId = 0;
  #size = 0;
  #timer: Timer | undefined;
  #timerAtMs = Infinity;
  #wasStalled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#size;
  }

  /**
   * Stores `entry` until it is taken or expires. Returns its id, or undefined if the table is full
   * (2^20 entries).
   */
  add(entry: T): number | undefined {
    if (this.#size === ENTRIES_MAX) return undefined;
    if (2 * this.#size >= this.#slots.length) this.#grow();
    while (this.#slots[this.#nextId % this.#slots.length] !== undefined) this.#nextId += 1;
    const id = this.#nextId++;
    this.#store(id, entry);
    this.#size += 1;
    if (entry.deadlineMs < this.#timerAtMs) this.#arm(entry.deadlineMs);
    return id;
  }

  /**
   * Removes and returns the entry for `id`, or undefined if it was already taken or has expired.
   */
  take(id: number): T | undefined {
    const slot = id % this.#slots.length;
    const entry = this.#slots[slot];
    if (entry === undefined || this.#ids[slot] !== id) return undefined;
    this.#release(slot);
    return entry;
  }

  /** Removes and returns all entries. */
  drain(): T[] {
    const entries: T[] = [];
    for (let slot = 0; slot < this.#slots.length; slot++) {
      const entry = this.#slots[slot];
      if (entry === undefined) continue;
      this.#release(slot);
      entries.push(entry);
    }
    this.#disarm();
    return entries;
  }

  #store(id: number, entry: T): void {
    const slot = id % this.#slots.length;
    this.#slots[slot] = entry;
    this.#ids[slot] = id;
  }

  /** Ids that have different slots still do after the length doubles. */
  #grow(): void {
    const slots = this.#slots;
    const ids = this.#ids;
    this.#slots = filled<T | undefined>(2 * slots.length, undefined);
    this.#ids = new Float64Array(2 * slots.length);
    for (const [slot, entry] of slots.entries())
      if (entry !== undefined) this.#store(ids[slot]!, entry);
  }

  #release(slot: number): void {
    this.#slots[slot] = undefined;
    this.#size -= 1;
  }

  #arm(atMs: number): void {
    this.#timer?.cancel();
    this.#timerAtMs = atMs;
    const delayMs = Math.max(STEP_MS, atMs - this.#clock.monotonicMs());
    // The reply has usually come by then. If not, an early timer is set again.
    this.#timer = this.#clock.after(this.#clock.sharedDelayMs?.(delayMs) ?? delayMs, () => {
      this.#expire();
    });
  }

  #disarm(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#timerAtMs = Infinity;
  }

  #expire(): void {
    const nowMs = this.#clock.monotonicMs();
    const isStalled = nowMs - this.#timerAtMs > STALLED_MS;
    this.#disarm();
    if (isStalled && !this.#wasStalled) {
      // Timers run before socket reads, so defer expiry to the next timer.
      this.#wasStalled = true;
      this.#arm(nowMs);
      return;
    }
    this.#wasStalled = false;
    const expired: T[] = [];
    let nextMs = Infinity;
    for (let slot = 0; slot < this.#slots.length; slot++) {
      const entry = this.#slots[slot];
      if (entry === undefined) continue;
      if (entry.deadlineMs <= nowMs) {
        this.#release(slot);
        expired.push(entry);
      } else if (entry.deadlineMs < nextMs) {
        nextMs = entry.deadlineMs;
      }
    }
    // Arm the timer first, because the callbacks may add entries.
    if (nextMs < this.#timerAtMs) this.#arm(nextMs);
    for (const entry of expired) entry.expire();
  }
}
