import { close, open, readSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { withDescriptor } from '../../../../host/descriptors.js';
import { errorCode } from '../../../../stdx/as-error.js';
import { crc32c } from '../../../../stdx/crc32c.js';
import { transientBytes } from '../../../../stdx/transient-bytes.js';
import type { FoundEntry } from '../cursor.js';
import { BlockReader } from './block-reader.js';
import { mayContain, type BloomKey } from './bloom-filter.js';
import { checkTable, hasKeysInOrder, readFilters, readIndex } from './check-table.js';
import {
  FileDamage,
  TRAILER_BYTES,
  unmasked,
  type FileCheck,
  type FilePart,
} from './file-check.js';
import { tableName, type ListedTable } from './manifest.js';
import { readWhole, runCheck } from './run-check.js';
import { uncompress } from './snappy.js';
import type { TableCache } from './table-cache.js';
import { tableFailure } from './table-failure.js';

const openFile = promisify(open);
const closeFile = promisify(close);

/** Longer reads always use the thread pool. */
const INLINE_BYTES = 32 * 1024;

/** All tables share these readers, because a lookup never holds one across an await. */
const indexReader = new BlockReader();
const dataReader = new BlockReader();
const scratch = new Uint8Array(INLINE_BYTES);

/** What the tables of one LevelDB share. */
export interface TableParts {
  readonly path: string;
  readonly cache: TableCache;
  /** See `StorageOptions`. */
  readonly usesDamagedBlocks: () => boolean;
}

/**
 * An open table file of a LevelDB. It verifies every block that it reads, and stays readable after
 * LevelDB has deleted the file. Its methods throw StoreDamage, or KvError KV_STORE_FAILED for a
 * failure that may be transient.
 */
export class Table {
  readonly listed: ListedTable;
  /** The index and filter blocks while they are in memory. `TableCache` decides that. */
  index: Uint8Array | undefined;
  filters: Uint8Array | undefined;
  /** Whether a read has used the index since the cache last considered evicting it. */
  isUsed = false;
  readonly #parts: TableParts;
  readonly #descriptor: number;
  #loading: Promise<Uint8Array> | undefined;

  private constructor(parts: TableParts, listed: ListedTable, descriptor: number) {
    this.#parts = parts;
    this.listed = listed;
    this.#descriptor = descriptor;
  }

  /** Returns undefined if the file does not exist. */
  static async open(parts: TableParts, listed: ListedTable): Promise<Table | undefined> {
    const path = join(parts.path, tableName(listed.number));
    try {
      return new Table(parts, listed, await withDescriptor('change', () => openFile(path, 'r')));
    } catch (error) {
      if (errorCode(error) === 'ENOENT') return undefined;
      throw tableFailure(path, error);
    }
  }

  /** Returns the newest entry of a key. It returns a promise only if it must wait for the disk. */
  find(bloomKey: BloomKey): FoundEntry | undefined | Promise<FoundEntry | undefined> {
    const index = this.loadIndex();
    return index instanceof Promise
      ? index.then((loaded) => this.#findWith(loaded, bloomKey))
      : this.#findWith(index, bloomKey);
  }

  loadIndex(): Uint8Array | Promise<Uint8Array> {
    this.isUsed = true;
    if (this.index !== undefined) return this.index;
    return (this.#loading ??= this.#run(readIndex(this.listed.bytes))
      .then((index) => {
        this.#parts.cache.keepIndex(this, index);
        return index;
      })
      .finally(() => (this.#loading = undefined)));
  }

  /** Returns the filter block, which is empty if the table has none. */
  async readFilters(): Promise<Uint8Array> {
    return await this.#run(readFilters(this.listed.bytes));
  }

  /** Checks the whole file. `buffer` must hold `PART_BYTES`. */
  async verify(buffer: Uint8Array): Promise<void> {
    try {
      await runCheck(checkTable(this.listed.bytes), this.#descriptor, buffer);
    } catch (error) {
      if (error instanceof FileDamage && error.isReadable && this.#parts.usesDamagedBlocks())
        return;
      throw this.#failureOf(error);
    }
  }

  /** Reads stored bytes, without blocking unless they are likely to be in the page cache. */
  read(part: FilePart): Uint8Array | Promise<Uint8Array> {
    return this.#readInline(part, transientBytes) ?? this.#readLater(part);
  }

  /** Verifies and decompresses a block. `stored` begins with it. */
  decode(block: FilePart, stored: Uint8Array): Uint8Array {
    if (hasValidChecksum(block, stored)) return this.#contentOf(block, stored);
    if (!this.#parts.usesDamagedBlocks()) throw this.#damagedBlock(block);
    const content = this.#contentOf(block, stored);
    if (!hasKeysInOrder(content)) throw this.#damagedBlock(block);
    return content;
  }

  async close(): Promise<void> {
    this.#parts.cache.forget(this);
    await closeFile(this.#descriptor);
  }

  #findWith(index: Uint8Array, { key, hash }: BloomKey): ReturnType<Table['find']> {
    indexReader.reset(index, 0, index.length);
    indexReader.seek(key);
    if (!indexReader.isValid) return undefined;
    const block = indexReader.handle();
    if (this.filters !== undefined && !mayContain(this.filters, block.offset, hash))
      return undefined;
    if (this.#parts.cache.openBlock(this, block.offset, dataReader)) return entryOf(key);
    const part = { offset: block.offset, length: block.length + TRAILER_BYTES };
    const stored = this.#readInline(part, (length) => scratch.subarray(0, length));
    return stored === undefined
      ? this.#readLater(part).then((later) => this.#findIn(block, later, key))
      : this.#findIn(block, stored, key);
  }

  #findIn(block: FilePart, stored: Uint8Array, key: Uint8Array): FoundEntry | undefined {
    const isWhole = hasValidChecksum(block, stored);
    const content = isWhole ? this.#contentOf(block, stored) : this.decode(block, stored);
    if (isWhole) this.#parts.cache.keepBlock(this, block.offset, content);
    dataReader.reset(content, 0, content.length);
    const found = entryOf(key);
    // A damaged block cannot prove that a key is absent, because the damage may have changed that key.
    if (!isWhole && found?.value === undefined) throw this.#damagedBlock(block);
    return found;
  }

  #contentOf(block: FilePart, stored: Uint8Array): Uint8Array {
    this.#parts.cache.counts.blocks += 1;
    const content = stored.subarray(0, block.length);
    try {
      return stored[block.length] === 0 ? content : uncompress(content);
    } catch (error) {
      throw this.#failureOf(error);
    }
  }

  #readInline(part: FilePart, allocate: typeof transientBytes): Uint8Array | undefined {
    const { inline, counts } = this.#parts.cache;
    if (part.length > INLINE_BYTES || !inline.begin()) return undefined;
    const stored = allocate(part.length);
    try {
      const bytes = readSync(this.#descriptor, stored, 0, part.length, part.offset);
      counts.bytes += bytes;
      return bytes === part.length ? stored : undefined;
    } catch (error) {
      throw this.#failureOf(error);
    } finally {
      inline.end();
    }
  }

  async #readLater({ offset, length }: FilePart): Promise<Uint8Array> {
    const stored = transientBytes(length);
    const read = (): Promise<unknown> => readWhole(this.#descriptor, stored, offset);
    try {
      await (length > INLINE_BYTES ? read() : this.#parts.cache.inline.pooled(read));
    } catch (error) {
      throw this.#failureOf(error);
    }
    this.#parts.cache.counts.bytes += length;
    return stored;
  }

  async #run(read: FileCheck<Uint8Array>): Promise<Uint8Array> {
    try {
      const content = await runCheck(read, this.#descriptor);
      this.#parts.cache.counts.bytes += content.length;
      return content;
    } catch (error) {
      throw this.#failureOf(error);
    }
  }

  #damagedBlock({ offset }: FilePart): Error {
    return this.#failureOf(new FileDamage(`has a damaged block at byte ${offset}`));
  }

  #failureOf(error: unknown): Error {
    return tableFailure(join(this.#parts.path, tableName(this.listed.number)), error);
  }
}

function entryOf(key: Uint8Array): FoundEntry | undefined {
  dataReader.seek(key);
  if (!dataReader.isValid || dataReader.compare(key) !== 0) return undefined;
  return { sequence: dataReader.sequence(), value: dataReader.value() };
}

/** The checksum also covers the type byte. */
function hasValidChecksum({ length }: FilePart, stored: Uint8Array): boolean {
  return crc32c(stored, 0, length + 1) === unmasked(stored, length + 1);
}
