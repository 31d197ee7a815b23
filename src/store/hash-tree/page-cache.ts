import { emptyLeaves, xorAll, xorAt, type LeafHashes } from '../../core/hash-tree/leaf-hashes.js';
import { PAGE_LEAVES } from '../../core/hash-tree/leaf.js';
import type { Hash64 } from '../../stdx/hash64.js';
import type { PageId } from './tree-keys.js';
import type { TreePage } from './tree-page.js';

/** A page in memory. */
export interface CachedPage {
  readonly id: PageId;
  /**
   * The current leaves once the page is loaded. Until then, the changes to XOR into the stored
   * page.
   */
  leaves: LeafHashes | undefined;
  isLoaded: boolean;
  /** The last batch included in the stored page, counting a page write that is still in flight. */
  stored: number;
  /** The first batch missing from the stored page. */
  dirtySince: number | undefined;
  /** Number of callers that need the page to stay in memory. */
  pins: number;
}

/** Memory cost of a page, excluding its leaves. */
const OVERHEAD = 256;
const LEAVES_BYTES = 8 * PAGE_LEAVES;

/**
 * Caches the pages of all namespaces: every dirty page, oldest change first, and as many clean
 * pages as fit. XOR is commutative, so a page can be changed before it is loaded.
 */
export class PageCache {
  readonly #boundBytes: number;
  readonly #dirty = new Map<PageId, CachedPage>();
  readonly #clean = new Map<PageId, CachedPage>();
  #sizeBytes = 0;

  constructor(boundBytes: number) {
    this.#boundBytes = boundBytes;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  get dirtyPages(): number {
    return this.#dirty.size;
  }

  /** Bytes over the size limit. */
  get excessBytes(): number {
    return Math.max(0, this.#sizeBytes - this.#boundBytes);
  }

  find(id: PageId): CachedPage | undefined {
    return this.#dirty.get(id) ?? this.#clean.get(id);
  }

  /** Returns the cached page, adding an unloaded one if needed. */
  take(id: PageId): CachedPage {
    const found = this.find(id);
    if (found !== undefined) return found;
    const page: CachedPage = {
      id,
      leaves: undefined,
      isLoaded: false,
      stored: 0,
      dirtySince: undefined,
      pins: 0,
    };
    this.#clean.set(id, page);
    this.#sizeBytes += OVERHEAD;
    return page;
  }

  /** XORs a hash into a leaf. The caller must also call `dirty`. */
  change(page: CachedPage, place: number, hash: Hash64): void {
    xorAt(page.leaves ?? this.#leavesOf(page), place, hash);
  }

  /** Marks the page as changed by batch `sequence`. */
  dirty(page: CachedPage, sequence: number): void {
    if (page.dirtySince !== undefined) return;
    page.dirtySince = sequence;
    this.#clean.delete(page.id);
    this.#dirty.set(page.id, page);
  }

  /** Merges in the page read from disk. `stored` is undefined if there was none. */
  loaded(page: CachedPage, stored: TreePage | undefined): void {
    page.isLoaded = true;
    page.stored = stored?.sequence ?? 0;
    if (stored?.leaves !== undefined) xorAll(this.#leavesOf(page), stored.leaves);
  }

  /** Marks the page as written by batch `sequence`. */
  written(page: CachedPage, sequence: number): void {
    page.stored = sequence;
    page.dirtySince = undefined;
    this.#dirty.delete(page.id);
    this.#clean.delete(page.id);
    this.#clean.set(page.id, page);
  }

  /** Installs a recomputed page that batch `sequence` writes. */
  adopt(id: PageId, leaves: LeafHashes, sequence: number): void {
    const page = this.take(id);
    this.#leavesOf(page).set(leaves);
    page.isLoaded = true;
    this.written(page, sequence);
  }

  /** Drops a page from the cache, even if it is dirty. */
  forget(id: PageId): CachedPage | undefined {
    const page = this.find(id);
    if (page === undefined) return undefined;
    this.#dirty.delete(id);
    this.#clean.delete(id);
    this.#sizeBytes -= OVERHEAD + (page.leaves === undefined ? 0 : LEAVES_BYTES);
    return page;
  }

  /** Returns the next pages to write: the loaded ones with the oldest changes. */
  oldest(count: number): readonly CachedPage[] {
    const pages: CachedPage[] = [];
    for (const page of this.#dirty.values()) {
      if (pages.length >= count) break;
      if (page.isLoaded) pages.push(page);
    }
    return pages;
  }

  /** Returns the first batch whose delta is still needed, or Infinity if none is. */
  neededFrom(): number {
    for (const { dirtySince } of this.#dirty.values()) return dirtySince ?? 0;
    return Infinity;
  }

  /**
   * Evicts clean pages while the cache is over its limit. `durable` is the last batch visible on
   * disk.
   */
  trim(durable: number, more = 0): void {
    if (this.excessBytes === 0 && more === 0) return;
    let left = more;
    for (const page of this.#clean.values()) {
      if (this.excessBytes === 0 && left <= 0) return;
      // Keep pages whose write is in flight, because reloading them would read the old version.
      if (!page.isLoaded || page.pins > 0 || page.stored > durable) continue;
      this.forget(page.id);
      left -= 1;
    }
  }

  /** All pages that may have records. */
  *ids(): Iterable<PageId> {
    for (const pages of [this.#dirty, this.#clean])
      for (const { id, leaves } of pages.values()) if (leaves !== undefined) yield id;
  }

  #leavesOf(page: CachedPage): LeafHashes {
    if (page.leaves !== undefined) return page.leaves;
    this.#sizeBytes += LEAVES_BYTES;
    return (page.leaves = emptyLeaves(PAGE_LEAVES));
  }
}
