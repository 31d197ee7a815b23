import type { KeyRange } from '../../../../env/storage.js';
import { compareBytes } from '../../../../stdx/bytes.js';
import type { Cursor } from '../cursor.js';
import { BlockReader } from './block-reader.js';
import { TRAILER_BYTES, type FilePart } from './file-check.js';
import { firstReaching } from './table-set.js';
import type { Table } from './table.js';

/** The first read is one block. Each further one is twice as long, up to this. */
const MAX_READ_AHEAD_BYTES = 128 * 1024;

/**
 * Walks the entries of one run of tables, with all versions and deletions. It bypasses the block
 * cache, so that a long iteration evicts nothing.
 */
export class TableCursor implements Cursor {
  key: Uint8Array = new Uint8Array(0);
  readonly keyAt = 0;
  keyEnd = 0;
  isDone = false;
  readonly #tables: readonly Table[];
  readonly #range: KeyRange;
  readonly #reverse: boolean;
  readonly #index = new BlockReader();
  readonly #data = new BlockReader();
  #tableAt = 0;
  /** Stored bytes of the current table. */
  #window: { readonly offset: number; readonly bytes: Uint8Array } | undefined;
  #readAheadBytes = 0;

  constructor(tables: readonly Table[], range: KeyRange) {
    this.#tables = tables;
    this.#range = range;
    this.#reverse = range.reverse === true;
  }

  sequence(): number {
    return this.#data.sequence();
  }

  isDeletion(): boolean {
    return this.#data.isDeletion();
  }

  value(): Uint8Array | undefined {
    return this.#data.value();
  }

  async start(bound: Uint8Array): Promise<void> {
    const first = firstReaching(this.#tables, bound);
    const isBefore =
      first === this.#tables.length ||
      compareBytes(this.#tables[first]!.listed.firstKey, bound) >= 0;
    if (!(await this.#openTable(this.#reverse && isBefore ? first - 1 : first))) return;
    this.#index.seek(bound);
    if (this.#index.isValid) {
      await this.#openBlock();
      this.#data.seek(bound);
      if (this.#reverse) this.#data.previous();
    }
    await this.#settle();
  }

  advance(): Promise<void> | undefined {
    this.#step(this.#data);
    if (!this.#data.isValid) return this.#settle();
    this.#exposeEntry();
    return undefined;
  }

  /** Moves on through blocks and tables until there is an entry. */
  async #settle(): Promise<void> {
    while (!this.#data.isValid) {
      if (this.#index.isValid || this.#reverse) this.#step(this.#index);
      while (!this.#index.isValid) {
        if (!(await this.#openTable(this.#tableAt + (this.#reverse ? -1 : 1)))) return;
        this.#enter(this.#index);
      }
      await this.#openBlock();
      this.#enter(this.#data);
    }
    this.#exposeEntry();
  }

  #exposeEntry(): void {
    this.key = this.#data.key;
    this.keyEnd = this.#data.keyEnd;
  }

  #step(reader: BlockReader): void {
    if (this.#reverse) reader.previous();
    else reader.next();
  }

  /** Moves to the first entry that this direction meets in a block that was just opened. */
  #enter(reader: BlockReader): void {
    if (this.#reverse) reader.previous();
    else reader.first();
  }

  /** Returns false, and ends the walk, if there is no such table within the range. */
  async #openTable(position: number): Promise<boolean> {
    const table = this.#tables[position];
    this.isDone =
      table === undefined ||
      compareBytes(table.listed.firstKey, this.#range.lt) >= 0 ||
      compareBytes(table.listed.lastKey, this.#range.gte) < 0;
    if (table === undefined || this.isDone) return false;
    const index = await table.loadIndex();
    this.#index.reset(index, 0, index.length);
    this.#tableAt = position;
    this.#window = undefined;
    return true;
  }

  async #openBlock(): Promise<void> {
    const table = this.#tables[this.#tableAt]!;
    const block = this.#index.handle();
    const end = block.offset + block.length + TRAILER_BYTES;
    let window = this.#window;
    if (
      window === undefined ||
      block.offset < window.offset ||
      end > window.offset + window.bytes.length
    ) {
      const part = this.#partFor(table, { offset: block.offset, length: end - block.offset });
      window = this.#window = { offset: part.offset, bytes: await table.read(part) };
    }
    const content = table.decode(block, window.bytes.subarray(block.offset - window.offset));
    this.#data.reset(content, 0, content.length);
  }

  #partFor(table: Table, needed: FilePart): FilePart {
    const end = needed.offset + needed.length;
    const leftBytes = this.#reverse ? end : table.listed.bytes - needed.offset;
    const length = Math.max(needed.length, Math.min(this.#readAheadBytes, leftBytes));
    this.#readAheadBytes = Math.min(MAX_READ_AHEAD_BYTES, 2 * length);
    return { offset: this.#reverse ? end - length : needed.offset, length };
  }
}
