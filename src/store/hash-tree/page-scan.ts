import { emptyLeaves, xorAll, xorAt, type LeafHashes } from '../../core/hash-tree/leaf-hashes.js';
import { leafOf, PAGE_LEAVES } from '../../core/hash-tree/leaf.js';
import { tokenOfData } from '../../core/version/data-key.js';
import type { DecodedHead } from '../../core/version/record-codec.js';
import type { HeadEntry } from '../../env/storage.js';
import { decodeHead } from '../read-many.js';
import { itemHash, unreadableHash } from './item-hash.js';
import type { PageWatch } from './page-watch.js';

/**
 * Computes a page from its records while batches continue to change them. It combines a snapshot
 * taken exactly when the watch started with the changes that the watch has seen since.
 */
export class PageScan {
  readonly watch: PageWatch;
  readonly #found = emptyLeaves(PAGE_LEAVES);
  /** Leaves that have unreadable records. */
  readonly #unreadableLeaves = new Set<number>();

  constructor(watch: PageWatch) {
    this.watch = watch;
  }

  /** Whether the leaf has an unreadable record. */
  isUnreadable(place: number): boolean {
    return this.#unreadableLeaves.has(place);
  }

  /** Adds a record from the snapshot, and returns it decoded. */
  add({ key, head }: HeadEntry): DecodedHead {
    const place = leafOf(tokenOfData(key)) % PAGE_LEAVES;
    const record = decodeHead(key, head);
    const isRecord = typeof record === 'object';
    if (!isRecord) this.#unreadableLeaves.add(place);
    xorAt(this.#found, place, isRecord ? itemHash(key, record) : unreadableHash(head.bytes));
    return record;
  }

  /** Returns the current leaves. Unreadable records are hashed by their stored bytes. */
  now(): LeafHashes {
    const leaves = this.#found.slice();
    xorAll(leaves, this.watch.changes);
    return leaves;
  }

  /** Returns the current leaves, or undefined if they may be wrong. */
  result(): LeafHashes | undefined {
    const { isBroken, touched } = this.watch;
    if (isBroken) return undefined;
    // A batch may have read and replaced a record just before it became unreadable. That removes a
    // hash which the scan never added.
    for (const place of this.#unreadableLeaves) if (touched.has(place)) return undefined;
    return this.now();
  }
}
