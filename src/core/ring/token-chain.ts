import { assert } from '../../stdx/assert.js';
import { eachIndex, type Steps } from '../../stdx/steps.js';
import { upperBound } from '../../stdx/upper-bound.js';
import type { TokenCircle } from './replica-walk.js';
import { SLOT_COUNT } from './token.js';

/** The occupied slots in ascending order, with each owner's number in the data centre. */
export interface SettledSlots {
  readonly slots: Int32Array;
  readonly nodes: Uint16Array;
}

/**
 * A circular list of a data centre's tokens, in which a new node's tokens are linked and unlinked
 * in O(1). Entries 0..settled-1 are the existing tokens, in order. Later entries belong to the new
 * node, which has the highest node number. They are linked only between `put` and `take`.
 */
export class TokenChain implements TokenCircle {
  readonly owners: Uint16Array;
  readonly next: Int32Array;
  readonly settled: number;
  readonly #previous: Int32Array;
  readonly #slots: Int32Array;

  /** `settled` must not be empty. `room` is the new node's maximum token count. */
  constructor(settled: SettledSlots, joiner: number, room: number) {
    const count = settled.slots.length;
    assert(count > 0, 'the first tokens of a data centre need no chain');
    this.settled = count;
    this.owners = new Uint16Array(count + room).fill(joiner);
    this.owners.set(settled.nodes);
    this.#slots = new Int32Array(count + room);
    this.#slots.set(settled.slots);
    this.next = new Int32Array(count + room);
    this.#previous = new Int32Array(count + room);
  }

  /** Links the settled entries. Run it first. */
  settle(): Steps<void> {
    const count = this.settled;
    return eachIndex(count, (entry) => {
      this.next[entry] = (entry + 1) % count;
      this.#previous[entry] = (entry + count - 1) % count;
    });
  }

  previous(entry: number): number {
    return this.#previous[entry]!;
  }

  /** Slots in the range that this entry owns; the chain never has two entries in one slot. */
  lengthOf(entry: number): number {
    return clockwise(this.#slots[this.#previous[entry]!]!, this.#slots[entry]!);
  }

  /** Links one of the new node's entries at a free slot. */
  put(entry: number, slot: number): void {
    this.#slots[entry] = slot;
    this.#link(entry, this.#findOwner(slot));
  }

  /** Unlinks an entry. */
  take(entry: number): void {
    const before = this.#previous[entry]!;
    const after = this.next[entry]!;
    this.next[before] = after;
    this.#previous[after] = before;
  }

  /** Undoes the last `take`. */
  putBack(entry: number): void {
    this.#link(entry, this.next[entry]!);
  }

  #link(entry: number, after: number): void {
    const before = this.#previous[after]!;
    this.#previous[entry] = before;
    this.next[entry] = after;
    this.next[before] = entry;
    this.#previous[after] = entry;
  }

  /** The entry that owns a free slot. */
  #findOwner(slot: number): number {
    const low = upperBound(this.#slots, slot, this.settled);
    let entry = low % this.settled;
    // The new node's entries may precede this settled entry, so step back while that gets closer.
    for (;;) {
      const before = this.#previous[entry]!;
      if (this.#distanceTo(slot, before) >= this.#distanceTo(slot, entry)) return entry;
      entry = before;
    }
  }

  #distanceTo(slot: number, entry: number): number {
    return clockwise(slot, this.#slots[entry]!);
  }
}

/** Returns the clockwise distance in slots. Equal slots are a full ring apart. */
function clockwise(from: number, to: number): number {
  const distance = to - from;
  return distance > 0 ? distance : distance + SLOT_COUNT;
}
