import { KvError } from '../core/errors.js';
import { PACE } from '../core/pace-limits.js';
import type { Clock } from '../env/clock.js';
import { nextTurn } from '../env/incremental.js';
import { meterOf } from '../env/latency-meter.js';
import { Pacer, type PacerEnv } from '../env/pacer.js';
import { Semaphore } from '../stdx/semaphore.js';

/** What a piece of work has read: index entries, and the bytes of those entries and of values. */
export interface ReadCost {
  entries: number;
  bytes: number;
  /** Call it after each entry. Returns a promise when clients are due a turn of the event loop. */
  readonly rest?: () => Promise<void> | undefined;
}

const TURNS = { permits: 4, maxWaiting: 4_096 };
const { bytesPerSecond, entriesPerSecond, busyEntries } = PACE.repairRead;
const ENTRY_BYTES = bytesPerSecond / entriesPerSecond;

/**
 * Limits what a node reads for repair, in entries and bytes a second. All repairs that the node
 * takes part in share it, whichever nodes drive them, and are served in order of arrival.
 */
export class ReadLimit {
  /** Everything read so far. */
  readonly total: ReadCost = { entries: 0, bytes: 0 };
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #turns = new Semaphore(TURNS);
  readonly #pacer: Pacer;

  /** @param signal ends all waiting */
  constructor(env: PacerEnv, signal: AbortSignal) {
    this.#clock = env.clock;
    this.#signal = signal;
    this.#pacer = new Pacer(env, PACE.repairRead);
  }

  /**
   * Waits until earlier reads are paid for, then runs `work`, which adds up what it reads. `work`
   * must not call `read` again, which could deadlock. While the node serves clients, a read is
   * charged for at least `minEntries`.
   * @throws KvError KV_OVERLOADED if the turn would come after `deadlineMs`
   */
  async read<T>(
    deadlineMs: number,
    work: (cost: ReadCost) => Promise<T>,
    minEntries: number = busyEntries.min,
  ): Promise<T> {
    if (!this.#turns.tryAcquire()) await this.#queue(deadlineMs);
    const { isYielding } = this.#pacer;
    const rest = (): Promise<void> | undefined =>
      isYielding && cost.entries % busyEntries.turn === 0 ? nextTurn(this.#clock) : undefined;
    const cost = { entries: 0, bytes: 0, rest };
    // Charge the minimum first, or reads that arrive together would all start at once.
    const paid = this.#pacer.busyShare() * minEntries * ENTRY_BYTES;
    let startMs = this.#clock.monotonicMs();
    try {
      const waitMs = this.#pacer.delayMs(paid);
      if (waitMs > 0 && this.#clock.monotonicMs() + waitMs > deadlineMs) throw overloaded();
      if (waitMs > 0 || isYielding) await this.#pacer.pass(paid, this.#signal);
      startMs = this.#clock.monotonicMs();
      return await work(cost);
    } finally {
      // Only the reads for a repair have a deadline.
      meterOf(this.#clock).worked(deadlineMs === Infinity ? 'upkeep' : 'repair', startMs);
      this.total.entries += cost.entries;
      this.total.bytes += cost.bytes;
      const owed = Math.max(paid, cost.bytes, cost.entries * ENTRY_BYTES) - paid;
      this.#pacer.charge(owed, this.#clock.monotonicMs() - startMs);
      this.#turns.release();
    }
  }

  async #queue(deadlineMs: number): Promise<void> {
    if (this.#turns.waiting >= TURNS.maxWaiting) throw overloaded();
    const late = new AbortController();
    const leftMs = Math.max(0, deadlineMs - this.#clock.monotonicMs());
    const timer =
      leftMs === Infinity ? undefined : this.#clock.after(leftMs, () => late.abort(overloaded()));
    try {
      await this.#turns.acquire(late.signal);
    } finally {
      timer?.cancel();
    }
  }
}

function overloaded(): KvError {
  return new KvError('KV_OVERLOADED', 'too many repairs are reading from this node');
}
