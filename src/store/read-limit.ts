import { KvError } from '../core/errors.js';
import { PACE } from '../core/pace-limits.js';
import type { TurnRequest } from '../env/background.js';
import { acquireWithin } from '../env/within.js';
import { nextTurn } from '../pacing/incremental.js';
import { Pacer, type PacerEnv } from '../pacing/pacer.js';
import { inTurn } from '../pacing/work-scheduler.js';
import { Semaphore } from '../stdx/semaphore.js';

/** What a piece of work has read: index entries, and the bytes of those entries and of values. */
export interface ReadCost {
  entries: number;
  bytes: number;
  /** Call it after each entry. Returns a promise when clients are due a turn of the event loop. */
  readonly rest?: () => Promise<void> | undefined;
}

const TURNS = { permits: 4, maxWaiting: 4_096 };
const { bytesPerSecond, entriesPerSecond, turnEntries } = PACE.repairRead;
const ENTRY_BYTES = bytesPerSecond / entriesPerSecond;
const full = () => new KvError('KV_OVERLOADED', 'too many repairs are reading from this node');

/**
 * Limits what a node reads for repair, in entries and bytes a second. All repairs that the node
 * takes part in share it, whichever nodes drive them, and are served in order of arrival.
 */
export class ReadLimit {
  /** Everything read so far. */
  readonly total: ReadCost = { entries: 0, bytes: 0 };
  #asker: TurnRequest = { work: PACE.repairRead.work };
  #askedUntilMs = -Infinity;
  readonly #env: PacerEnv;
  readonly #signal: AbortSignal;
  readonly #turns = new Semaphore(TURNS);
  readonly #pacer: Pacer;

  /** @param signal ends all waiting */
  constructor(env: PacerEnv, signal: AbortSignal) {
    this.#env = env;
    this.#signal = signal;
    this.#pacer = new Pacer(env, PACE.repairRead);
  }

  /** Reads share one queue, so all take the class and urgency of the latest request. */
  inherit(turn: TurnRequest, untilMs: number): void {
    [this.#asker, this.#askedUntilMs] = [turn, untilMs];
  }

  /**
   * Waits until earlier reads are paid for, then runs `work`, which adds up what it reads. `work`
   * must not call `read` again, which could deadlock.
   * @throws KvError KV_OVERLOADED if the turn would come after `deadlineMs`
   */
  async read<T>(deadlineMs: number, work: (cost: ReadCost) => Promise<T>): Promise<T> {
    const { clock, background } = this.#env;
    if (this.#turns.waiting >= TURNS.maxWaiting) throw full();
    const limit = { ms: Math.max(0, deadlineMs - clock.monotonicMs()), late: full };
    if (!this.#turns.tryAcquire()) await acquireWithin(clock, limit, this.#turns);
    const rest = (): Promise<void> | undefined =>
      cost.entries % turnEntries === 0 && this.#pacer.isYielding ? nextTurn(clock) : undefined;
    const cost = { entries: 0, bytes: 0, rest };
    let startMs = clock.monotonicMs();
    try {
      const waitMs = this.#pacer.delayMs(0);
      if (waitMs > 0 && startMs + waitMs > deadlineMs) throw full();
      if (waitMs > 0) await this.#pacer.pass(0, this.#signal);
      startMs = clock.monotonicMs();
      const maxWaitMs = Math.max(0, deadlineMs - startMs) / 2;
      // A split has no deadline, but a request may wait for it or behind it.
      const isAwaited = deadlineMs < Infinity || startMs < this.#askedUntilMs;
      const kind: TurnRequest = isAwaited ? this.#asker : { work: 'upkeep' };
      const turn = { signal: this.#signal, maxWaitMs, ...kind };
      return await inTurn(background, turn, () => work(cost));
    } finally {
      this.total.entries += cost.entries;
      this.total.bytes += cost.bytes;
      const owed = Math.max(cost.bytes, cost.entries * ENTRY_BYTES);
      this.#pacer.charge(owed, clock.monotonicMs() - startMs);
      this.#turns.release();
    }
  }
}
