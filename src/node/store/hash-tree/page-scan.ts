import {
  emptyLeaves,
  xorAll,
  xorAt,
  type LeafHashes,
} from '../../../core/hash-tree/leaf-hashes.js';
import { leafOf, PAGE_LEAVES } from '../../../core/hash-tree/leaf.js';
import { decodeDataKey } from '../../../core/version/data-key.js';
import type { HeadEntry } from '../../../env/storage.js';
import { decodeHead } from '../read-many.js';
import { itemHash, unreadableHash } from './item-hash.js';
import type { PageWatch } from './page-watch.js';

/**
 * A page computed from its records while batches go on to change them: from a snapshot that is exactly as old as the watch, and what
 * the watch saw since.
 */
export class PageScan {
  readonly watch: PageWatch;
  readonly #found = emptyLeaves(PAGE_LEAVES);
  /** Leaves with records that could not be read. */
  readonly #blind = new Set<number>();

  constructor(watch: PageWatch) {
    this.watch = watch;
  }

  /** Whether a record of the leaf could not be read. */
  isBlind(place: number): boolean {
    return this.#blind.has(place);
  }

  /** A record of the snapshot. */
  add({ key, head }: HeadEntry): void {
    const place = leafOf(decodeDataKey(key).token) % PAGE_LEAVES;
    const record = decodeHead(key, head);
    const isRecord = typeof record === 'object';
    if (!isRecord) this.#blind.add(place);
    xorAt(this.#found, place, isRecord ? itemHash(key, record) : unreadableHash(head.bytes));
  }

  /** The leaves as they are now; what cannot be read counts by its bytes. */
  now(): LeafHashes {
    const leaves = this.#found.slice();
    xorAll(leaves, this.watch.changes);
    return leaves;
  }

  /** The leaves as they are now, unless that is in doubt. */
  result(): LeafHashes | undefined {
    const { isBroken, touched } = this.watch;
    if (isBroken) return undefined;
    // A batch may have read a record just before it became unreadable, and replaced it: then it went and had never come.
    for (const place of this.#blind) if (touched.has(place)) return undefined;
    return this.now();
  }
}
