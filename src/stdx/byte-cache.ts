import { readU16be, readU32be, writeU16be, writeU32be } from './bytes.js';
import { murmur3_x86_32 } from './murmur3.js';

/** Table entries that a key can occupy. */
const WAYS = 4;
/** The cache is evicted in this many steps. */
const CHUNKS = 32;
/** `key length u16 | value length u32`, followed by the key and the value. */
const HEADER = 6;

/** The hash that `ByteCache` and `ChangeMarks` expect for a key. */
export function cacheHash(key: Uint8Array): number {
  return murmur3_x86_32(key, 0) >>> 2;
}

/**
 * A cache of byte strings that lives outside the JavaScript heap, so its size does not lengthen
 * garbage collections.
 *
 * Entries are appended to chunks, and the oldest chunk is evicted whole. Chunks are never reused,
 * so a returned view stays valid. Any entry may be evicted at any time.
 */
export class ByteCache {
  readonly #chunkBytes: number;
  readonly #chunks: Uint8Array[] = [];
  /** Pairs of a hash and a position. Positions count bytes since creation; 0 is an empty entry. */
  readonly #table: Float64Array;
  readonly #buckets: number;
  /** Number of the chunk being filled. Chunk 0 does not exist. */
  #last = 0;
  #usedBytes: number;

  /** The table has room for one entry per `entryBytes` of capacity. */
  constructor(capacityBytes: number, entryBytes: number) {
    this.#chunkBytes = this.#usedBytes = Math.ceil(capacityBytes / CHUNKS);
    this.#buckets = Math.max(1, Math.ceil(capacityBytes / entryBytes / WAYS));
    this.#table = new Float64Array(this.#buckets * WAYS * 2);
  }

  /** Returns a view of the value, which the caller must not change. */
  get(key: Uint8Array, hash: number): Uint8Array | undefined {
    const entry = this.#entryFor(hash);
    const position = this.#table[entry + 1]!;
    if (position === 0 || this.#table[entry] !== hash) return undefined;
    const number = Math.floor(position / this.#chunkBytes);
    if (number <= this.#last - CHUNKS) return undefined;
    const chunk = this.#chunks[number % CHUNKS]!;
    const at = (position - number * this.#chunkBytes) | 0;
    if (readU16be(chunk, at) !== key.length) return undefined;
    for (let i = 0; i < key.length; i++) if (chunk[at + HEADER + i] !== key[i]) return undefined;
    const valueAt = at + HEADER + key.length;
    return chunk.subarray(valueAt, valueAt + readU32be(chunk, at + 2));
  }

  /** Stores a copy of the value. A value larger than a chunk only removes the previous one. */
  set(key: Uint8Array, hash: number, value: Uint8Array): void {
    const sizeBytes = HEADER + key.length + value.length;
    if (sizeBytes > this.#chunkBytes) {
      this.delete(hash);
      return;
    }
    if (this.#usedBytes + sizeBytes > this.#chunkBytes) {
      this.#last += 1;
      this.#chunks[this.#last % CHUNKS] = new Uint8Array(this.#chunkBytes);
      this.#usedBytes = 0;
    }
    const chunk = this.#chunks[this.#last % CHUNKS]!;
    const at = this.#usedBytes;
    writeU16be(chunk, at, key.length);
    writeU32be(chunk, at + 2, value.length);
    chunk.set(key, at + HEADER);
    chunk.set(value, at + HEADER + key.length);
    this.#usedBytes += sizeBytes;
    const entry = this.#entryFor(hash);
    this.#table[entry] = hash;
    this.#table[entry + 1] = this.#last * this.#chunkBytes + at;
  }

  delete(hash: number): void {
    const entry = this.#entryFor(hash);
    if (this.#table[entry] === hash) this.#table[entry + 1] = 0;
  }

  /** Returns the table entry with this hash, or else the oldest one in its bucket. */
  #entryFor(hash: number): number {
    const table = this.#table;
    const first = (hash % this.#buckets) * WAYS * 2;
    let oldest = first;
    for (let entry = first; entry < first + WAYS * 2; entry += 2) {
      if (table[entry] === hash) return entry;
      if (table[entry + 1]! < table[oldest + 1]!) oldest = entry;
    }
    return oldest;
  }
}

const MARKS = 65_536;

/**
 * Remembers the last batch that changed a key, so that a slow read cannot put an old value into a
 * cache. Keys share marks, so a key may be reported as changed when it was not.
 */
export class ChangeMarks {
  readonly #batches = new Float64Array(MARKS);

  /** Batch numbers must not decrease. */
  mark(hash: number, batch: number): void {
    this.#batches[hash % MARKS] = batch;
  }

  isChangedAfter(hash: number, batch: number): boolean {
    return this.#batches[hash % MARKS]! > batch;
  }
}
