import { ByteCache, cacheHash } from '../../../../stdx/byte-cache.js';
import { writeU32be } from '../../../../stdx/bytes.js';
import { InlineReads } from '../../files/inline-reads.js';
import type { BlockReader } from './block-reader.js';

/** The memory for data blocks. More helps little, because the page cache holds them too. */
const BLOCKS = { share: 0.25, maxBytes: 256 * 1024 * 1024, typicalBytes: 2048 };

/** What the cache keeps for a table. */
export interface CachedTable {
  readonly listed: { readonly number: number };
  index: Uint8Array | undefined;
  filters: Uint8Array | undefined;
  isUsed: boolean;
}

/**
 * The memory of one LevelDB's table reader: data blocks, and each table's index and filters.
 *
 * A lookup cannot do without a table's index, but without its filters it only reads one more block.
 * Indexes therefore displace filters, and never the other way round.
 */
export class TableCache {
  readonly inline = new InlineReads();
  /** Data blocks decoded, and bytes read from tables, for lookups and iterations. */
  readonly counts = { blocks: 0, bytes: 0 };
  /** Room for indexes and filters. */
  readonly #roomBytes: number;
  readonly #blockBytes: number;
  readonly #blocks: ByteCache;
  readonly #blockKey = new Uint8Array(8);
  /** In the order of the eviction clock. */
  readonly #withIndex = new Set<CachedTable>();
  /** By level. The deepest filters go first: they are the largest and save the fewest reads. */
  readonly #withFilters: Set<CachedTable>[] = [];
  #usedBytes = 0;
  #keptBlockBytes = 0;

  constructor(capacityBytes: number) {
    this.#blockBytes = Math.min(BLOCKS.maxBytes, Math.floor(capacityBytes * BLOCKS.share));
    this.#roomBytes = capacityBytes - this.#blockBytes;
    this.#blocks = new ByteCache(this.#blockBytes, BLOCKS.typicalBytes);
  }

  get sizeBytes(): number {
    return this.#usedBytes + Math.min(this.#blockBytes, this.#keptBlockBytes);
  }

  /** Points `reader` at a cached block, which stays valid until the next `keepBlock`. */
  openBlock(table: CachedTable, offset: number, reader: BlockReader): boolean {
    const key = this.#keyOf(table, offset);
    const open = (chunk: Uint8Array, at: number, length: number): true => {
      reader.reset(chunk, at, at + length);
      return true;
    };
    return this.#blocks.read(key, cacheHash(key), open) ?? false;
  }

  keepBlock(table: CachedTable, offset: number, content: Uint8Array): void {
    const key = this.#keyOf(table, offset);
    this.#blocks.set(key, cacheHash(key), content);
    this.#keptBlockBytes += content.length;
  }

  keepIndex(table: CachedTable, index: Uint8Array): void {
    this.makeRoom(index.length, 0);
    for (const other of this.#withIndex) {
      if (this.#usedBytes + index.length <= this.#roomBytes) break;
      this.#withIndex.delete(other);
      if (other.isUsed) this.#withIndex.add(other);
      else this.forget(other);
      other.isUsed = false;
    }
    this.#withIndex.add(table);
    table.index = index;
    this.#usedBytes += index.length;
  }

  /** Keeps the filters of a table in a level, if they fit without displacing more useful ones. */
  keepFilters(table: CachedTable, filters: Uint8Array, level: number): void {
    if (!this.makeRoom(filters.length, level + 1)) return;
    (this.#withFilters[level] ??= new Set()).add(table);
    table.filters = filters;
    this.#usedBytes += filters.length;
  }

  /** Drops filters of `minLevel` and deeper until this many bytes are free. Returns whether they are. */
  makeRoom(bytes: number, minLevel: number): boolean {
    for (let level = this.#withFilters.length - 1; level >= minLevel; level--)
      for (const table of this.#withFilters[level] ?? []) {
        if (this.#usedBytes + bytes <= this.#roomBytes) return true;
        this.#dropFilters(table);
      }
    return this.#usedBytes + bytes <= this.#roomBytes;
  }

  forget(table: CachedTable): void {
    this.#dropFilters(table);
    this.#withIndex.delete(table);
    this.#usedBytes -= table.index?.length ?? 0;
    table.index = undefined;
  }

  #dropFilters(table: CachedTable): void {
    this.#withFilters.forEach((tables) => tables.delete(table));
    this.#usedBytes -= table.filters?.length ?? 0;
    table.filters = undefined;
  }

  /** The cache key of a block. LevelDB never reuses a table number, and keeps tables below 4 GiB. */
  #keyOf({ listed }: CachedTable, offset: number): Uint8Array {
    writeU32be(this.#blockKey, 0, listed.number);
    writeU32be(this.#blockKey, 4, offset);
    return this.#blockKey;
  }
}
