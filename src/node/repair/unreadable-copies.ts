import type { ReplicaList } from '../../core/repair/compare-copies.js';
import type { SlotDifference } from './part-comparison.js';

interface Noted {
  readonly of: SlotDifference;
  /** How many copies each partner could not read, by its place. */
  readonly copies: readonly number[];
}

/** The copies that could not be read when their slots were listed last, and which partners of a repair hold them. */
export class UnreadableCopies {
  readonly #slots = new Map<number, Noted>();

  /** Takes one page of a slot, as all partners have listed it. */
  note(of: SlotDifference, lists: readonly Pick<ReplicaList, 'unreadable'>[]): void {
    if (lists.every(({ unreadable }) => unreadable.size === 0)) return;
    const before = this.#slots.get(of.slot)?.copies ?? [];
    const copies = lists.map(({ unreadable }, i) => unreadable.size + (before[i] ?? 0));
    this.#slots.set(of.slot, { of, copies });
  }

  /** The slot is listed anew. */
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

  /** Whether a partner could read all that it holds. */
  hasNoneAt(place: number): boolean {
    return [...this.#slots.values()].every(({ copies }) => copies[place] === 0);
  }
}
