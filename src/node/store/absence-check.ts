import { KvError } from '../../core/errors.js';
import { LEAF_COUNT } from '../../core/hash-tree/leaf.js';
import { SLOT_SIZE } from '../../core/ring/token.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { Clock } from '../../env/clock.js';
import { hex32 } from '../../stdx/bytes.js';
import { LruCache } from '../../stdx/lru-cache.js';
import { Semaphore } from '../../stdx/semaphore.js';
import type { HashTree } from './hash-tree/hash-tree.js';
import type { SlotState } from './hash-tree/slot-check.js';

/**
 * A slot with fewer than `leastRecords` records is checked on every miss. A larger slot stays
 * trusted for 1 ms per record, up to a minute, so misses on one slot cost about 1,000 index entries
 * a second regardless of its size.
 */
const TRUST = { leastRecords: 64, msPerRecord: 1, mostMs: 60_000, slots: 65_536 };
const CHECKS = { permits: 32, maxWaiting: STORE_LIMITS.readQueueKeys };

export interface AbsenceCheckParts {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly hashTree: Pick<HashTree, 'checkSlot'>;
  readonly onDamage: (detail: string) => void;
}

/**
 * Decides whether "not in the index" means "not stored". LevelDB silently skips a damaged block,
 * after which the visible records of a slot no longer add up to the slot's leaf in the hash tree.
 */
export class AbsenceCheck {
  readonly #parts: AbsenceCheckParts;
  readonly #trustedUntilMs = new LruCache<number, number>({ maxEntries: TRUST.slots });
  readonly #underWay = new Map<number, Promise<SlotState>>();
  readonly #turns = new Semaphore(CHECKS);

  constructor(parts: AbsenceCheckParts) {
    this.#parts = parts;
  }

  /**
   * Checks a slot. Call it after the read that missed.
   * @throws KvError KV_OVERLOADED, KV_STORE_FAILED, KV_NOT_READY
   */
  async check(namespace: number, slot: number): Promise<SlotState> {
    const id = namespace * LEAF_COUNT + slot;
    if (this.#parts.clock.monotonicMs() < (this.#trustedUntilMs.get(id) ?? 0)) return 'intact';
    const shared = this.#underWay.get(id);
    if (shared !== undefined) return await shared;
    if (this.#turns.waiting >= CHECKS.maxWaiting)
      throw new KvError('KV_OVERLOADED', 'too many reads are waiting for the store');
    const state = this.#compare(id, namespace, slot);
    this.#underWay.set(id, state);
    return await state;
  }

  async #compare(id: number, namespace: number, slot: number): Promise<SlotState> {
    const { clock, hashTree, onDamage } = this.#parts;
    await this.#turns.acquire();
    try {
      const { state, records } = await hashTree.checkSlot(namespace, slot);
      if (state === 'differs')
        onDamage(
          `The index hides records of namespace ${namespace} near token ${hex32(slot * SLOT_SIZE)}`,
        );
      if (state === 'intact' && records >= TRUST.leastRecords) {
        const forMs = Math.min(TRUST.mostMs, records * TRUST.msPerRecord);
        this.#trustedUntilMs.set(id, clock.monotonicMs() + forMs);
      }
      return state;
    } finally {
      this.#underWay.delete(id);
      this.#turns.release();
    }
  }
}
