import { emptyLeaves, xorAt } from '../../core/hash-tree/leaf-hashes.js';
import { PAGE_LEAVES } from '../../core/hash-tree/leaf.js';
import type { Hash64 } from '../../stdx/hash64.js';
import type { PageId } from './tree-keys.js';

/** The effect of one record's change on the hash tree. */
export interface LeafChange {
  readonly dataKey: Uint8Array;
  readonly id: PageId;
  /** The leaf's offset in its page. */
  readonly place: number;
  /** What is XORed into the leaf. */
  readonly hash: Hash64;
  /** 1 for a new record, -1 for a removed one, otherwise 0. */
  readonly records: number;
  /** The replaced record was unreadable, so `hash` does not remove it. */
  readonly isUnreadable: boolean;
}

/** Observes the changes of all batches after it is registered. */
export interface Watch {
  observe(change: LeafChange): void;
}

/** Collects the changes to one page while its records are scanned. */
export class PageWatch implements Watch {
  readonly id: PageId;
  readonly changes = emptyLeaves(PAGE_LEAVES);
  readonly touched = new Set<number>();
  /**
   * A corrupt record was replaced, and it is unknown whether the scan read it while it was still
   * intact.
   */
  isBroken = false;

  constructor(id: PageId) {
    this.id = id;
  }

  observe({ id, place, hash, isUnreadable }: LeafChange): void {
    if (id !== this.id) return;
    this.isBroken ||= isUnreadable;
    this.touched.add(place);
    xorAt(this.changes, place, hash);
  }
}

/**
 * Tracks the lowest page at or after `from` that changes during the search for the next non-empty
 * page.
 */
export class FirstPageWatch implements Watch {
  readonly #from: PageId;
  first: PageId = Infinity;

  constructor(from: PageId) {
    this.#from = from;
  }

  observe({ id }: LeafChange): void {
    if (id >= this.#from) this.first = Math.min(this.first, id);
  }
}
