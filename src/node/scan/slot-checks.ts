import { SLOT_COUNT } from '../../core/ring/token.js';
import type { Clock } from '../../env/clock.js';
import { within } from '../../env/within.js';
import { LruCache } from '../../stdx/lru-cache.js';
import type { SlotState } from '../store/hash-tree/slot-check.js';
import type { Store } from '../store/store.js';
import { SCAN_LIMITS } from './scan-limits.js';

/** How long a check that outlasted its page may serve a later one. */
const KEPT_MS = 60_000;

interface Check {
  readonly state: Promise<SlotState>;
  readonly startMs: number;
}

/**
 * Checks slots against the hash tree within the time of a page. One hash tag can put millions of
 * records in a slot, so a check may span several pages, which are then empty.
 */
export class SlotChecks {
  readonly #clock: Clock;
  readonly #store: Pick<Store, 'checkSlot'>;
  readonly #unfinished = new LruCache<number, Check>({ maxEntries: SCAN_LIMITS.served });

  constructor(clock: Clock, store: Pick<Store, 'checkSlot'>) {
    this.#clock = clock;
    this.#store = store;
  }

  /**
   * Returns the first slot that has an unreadable record or is not checked yet.
   * @throws KvError KV_STORE_FAILED if the index hides records
   */
  async firstInDoubt(
    namespace: number,
    slots: readonly number[],
  ): Promise<{ readonly slot: number; readonly isCorrupt: boolean } | undefined> {
    const deadlineMs = this.#clock.monotonicMs() + SCAN_LIMITS.checkMs;
    for (let next = 0; next < slots.length; next += SCAN_LIMITS.checksAtOnce) {
      const some = slots.slice(next, next + SCAN_LIMITS.checksAtOnce);
      const states = await Promise.all(
        some.map((slot) => this.#check(namespace, slot, deadlineMs)),
      );
      const at = states.findIndex((state) => state === undefined || state === 'corrupt');
      if (at >= 0) return { slot: some[at]!, isCorrupt: states[at] === 'corrupt' };
    }
    return undefined;
  }

  async #check(
    namespace: number,
    slot: number,
    deadlineMs: number,
  ): Promise<SlotState | undefined> {
    const id = namespace * SLOT_COUNT + slot;
    const nowMs = this.#clock.monotonicMs();
    let check = this.#unfinished.get(id);
    this.#unfinished.delete(id);
    if (check === undefined || nowMs - check.startMs > KEPT_MS)
      check = { state: this.#store.checkSlot(namespace, slot), startMs: nowMs };
    const state = await within(this.#clock, deadlineMs - nowMs, check.state);
    if (state === undefined) this.#unfinished.set(id, check);
    return state;
  }
}
