import type { ReplicaList } from '../../core/repair/compare-copies.js';
import type { SlotDifference } from './slot-comparison.js';

interface UnreadableSlot {
  readonly of: SlotDifference;
  /** Number of unreadable records, by partner index. */
  readonly copies: readonly number[];
}

/** Tracks the records that each partner could not read in the latest listing of each slot. */
export class UnreadableCopies {
  readonly #slots = new Map<number, UnreadableSlot>();

  /** Records one page of a slot's listings from all partners. */
  note(of: SlotDifference, lists: readonly Pick<ReplicaList, 'unreadable'>[]): void {
    if (lists.every(({ unreadable }) => unreadable.size === 0)) return;
    const before = this.#slots.get(of.slot)?.copies ?? [];
    const copies = lists.map(({ unreadable }, i) => unreadable.size + (before[i] ?? 0));
    this.#slots.set(of.slot, { of, copies });
  }

  /** Resets a slot before it is listed again. */
  forget(slot: number): void {
    this.#slots.delete(slot);
  }

  slots(): readonly SlotDifference[] {
    return [...this.#slots.values()].map(({ of }) => of);
  }

  count(): number {
    return [...this.#slots.values()]
      .flatMap(({ copies }) => copies)
      .reduce((sum, some) => sum + some, 0);
  }

  /** Returns, for each slot, the partners with unreadable records in it. */
  holders(): readonly (readonly number[])[] {
    return [...this.#slots.values()].map(({ copies }) =>
      [...copies.keys()].filter((partnerIndex) => copies[partnerIndex] !== 0),
    );
  }

  /** Whether a partner has no unreadable records. */
  hasNoneAt(partnerIndex: number): boolean {
    return this.#slots.values().every(({ copies }) => copies[partnerIndex] === 0);
  }
}
