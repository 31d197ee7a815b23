import { KvError } from '../../core/errors.js';
import type { ClientLoad } from '../../core/repair/repair-messages.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import { Semaphore } from '../../stdx/semaphore.js';
import { slowdown } from '../admission/client-pressure.js';

/** What a piece of work has read: index entries, and the bytes of those entries and of values. */
export interface ReadCost {
  entries: number;
  bytes: number;
}

const TURNS = { permits: 4, maxWaiting: 4_096 };
/** How much unused rate is saved up, so that small reads never wait. */
const BURST_MS = 250;
/** The rate is divided by up to this number on a node that is busy with clients. */
const SLOWER = { none: 1, served: 2, late: 8 };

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
  #clients: (() => ClientLoad) | undefined;
  /** When the reads so far would have ended at the full rate. */
  #scheduledEndMs = -Infinity;

  /** @param signal ends all waiting */
  constructor(clock: Clock, signal: AbortSignal) {
    this.#clock = clock;
    this.#signal = signal;
  }

  /** Lowers the rate while the node is busy with clients. */
  yieldTo(clients: () => ClientLoad): void {
    this.#clients = clients;
  }

  /**
   * Waits until earlier reads are paid for, then runs `work`, which adds up what it reads. `work`
   * must not wait for another turn.
   * @throws KvError KV_OVERLOADED if the turn would come after `deadlineMs`
   */
  async read<T>(deadlineMs: number, work: (cost: ReadCost) => Promise<T>): Promise<T> {
    if (!this.#turns.tryAcquire()) await this.#queue(deadlineMs);
    const cost = { entries: 0, bytes: 0 };
    try {
      const waitMs = this.#scheduledEndMs - this.#clock.monotonicMs();
      if (waitMs > 0 && this.#scheduledEndMs > deadlineMs) throw overloaded();
      if (waitMs > 0) await pause(this.#clock, waitMs, this.#signal);
      return await work(cost);
    } finally {
      this.#charge(cost);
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

  #charge({ entries, bytes }: ReadCost): void {
    this.total.entries += entries;
    this.total.bytes += bytes;
    const seconds = Math.max(
      entries / STORE_LIMITS.repairReadEntriesPerSecond,
      bytes / STORE_LIMITS.repairReadBytesPerSecond,
    );
    const load = this.#clients?.();
    const times = load === undefined ? 1 : slowdown(load.pressure, SLOWER[load.state]);
    const fromMs = Math.max(this.#scheduledEndMs, this.#clock.monotonicMs() - BURST_MS);
    this.#scheduledEndMs = fromMs + 1000 * seconds * times;
  }
}

function overloaded(): KvError {
  return new KvError('KV_OVERLOADED', 'too many repairs are reading from this node');
}
