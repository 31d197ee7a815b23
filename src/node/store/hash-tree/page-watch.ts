import { emptyLeaves, xorAt } from '../../../core/hash-tree/leaf-hashes.js';
import { PAGE_LEAVES } from '../../../core/hash-tree/leaf.js';
import type { Hash64 } from '../../../stdx/hash64.js';
import type { PageId } from './tree-keys.js';

/** Observes the leaf changes of all batches after it is registered. */
export interface Watch {
  /**
   * Reports the hash XORed into a leaf. The hash is undefined when the replaced record was corrupt.
   */
  see(id: PageId, place: number, hash: Hash64 | undefined): void;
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

  see(id: PageId, place: number, hash: Hash64 | undefined): void {
    if (id !== this.id) return;
    if (hash === undefined) this.isBroken = true;
    else {
      this.touched.add(place);
      xorAt(this.changes, place, hash);
    }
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

  see(id: PageId): void {
    if (id >= this.#from) this.first = Math.min(this.first, id);
  }
}
