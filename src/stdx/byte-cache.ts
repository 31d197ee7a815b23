import { readU16be, readU32be, writeU16be, writeU32be } from './bytes.js';
import { murmur3_x86_32 } from './murmur3.js';
import { transientBytes } from './transient-bytes.js';

/** Table entries that a key can occupy. */
const WAYS = 8;
/** The cache is evicted in this many steps. */
const CHUNKS = 32;
/** From this size on, chunks are allocated at the start. Their pages take no memory until they are used. */
const RESERVED_CHUNK_BYTES = 2 * 1024 * 1024;
/** glibc may take a buffer up to this size from freed memory. It then clears every page, which makes it resident. */
const RECYCLED_BYTES = 32 * 1024 * 1024;
/** `key length u16 | value length u32 | entry length u32`, followed by the key and the value. */
const HEADER = 10;

/** The hash that `ByteCache` and `ChangeMarks` expect for a key. */
export function cacheHash(key: Uint8Array): number {
  return murmur3_x86_32(key, 0) >>> 2;
}

/**
 * A cache of byte strings that lives outside the JavaScript heap, so its size does not lengthen
 * garbage collections.
 *
 * Entries are appended to chunks, and the oldest chunk is evicted whole. Any entry may be evicted at
 * any time. New buffers bring the next full collection closer, so chunks are reused, and a
 * large cache allocates all of them before it serves.
 */
export class ByteCache {
  readonly #chunkBytes: number;
  readonly #chunks: Uint8Array[] = [];
  /**
   * Pairs of a hash and a position. Positions count bytes since creation; 0 is an empty entry. A
   * deleted entry keeps its position, negated, so that the next value can use its space.
   */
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
    if (this.#chunkBytes >= RESERVED_CHUNK_BYTES) this.#reserve(this.#chunkBytes);
  }

  #reserve(chunkBytes: number): void {
    const together = chunkBytes > RECYCLED_BYTES ? 1 : CHUNKS;
    while (this.#chunks.length < CHUNKS) {
      const buffer = new ArrayBuffer(together * chunkBytes);
      for (let i = 0; i < together; i++)
        this.#chunks.push(new Uint8Array(buffer, i * chunkBytes, chunkBytes));
    }
  }

  /** Returns a copy of the value, which may keep a slab of `transientBytes` alive. */
  get(key: Uint8Array, hash: number): Uint8Array | undefined {
    return this.read(key, hash, copyOf);
  }

  /** Decodes the value in place. `decode` must not keep a view of the chunk. */
  read<T>(
    key: Uint8Array,
    hash: number,
    decode: (chunk: Uint8Array, at: number, length: number) => T,
  ): T | undefined {
    const entry = this.#entryFor(hash);
    const position = this.#table[entry + 1]!;
    if (position <= 0 || this.#table[entry] !== hash) return undefined;
    const number = Math.floor(position / this.#chunkBytes);
    if (number <= this.#last - CHUNKS) return undefined;
    const chunk = this.#chunks[number % CHUNKS]!;
    const at = (position - number * this.#chunkBytes) | 0;
    if (readU16be(chunk, at) !== key.length) return undefined;
    for (let i = 0; i < key.length; i++) if (chunk[at + HEADER + i] !== key[i]) return undefined;
    const valueAt = at + HEADER + key.length;
    return decode(chunk, valueAt, readU32be(chunk, at + 2));
  }

  /** Stores a copy of the value. A value larger than a chunk only removes the previous one. */
  set(key: Uint8Array, hash: number, value: Uint8Array): void {
    const sizeBytes = HEADER + key.length + value.length;
    if (sizeBytes > this.#chunkBytes) {
      this.delete(hash);
      return;
    }
    const entry = this.#entryFor(hash);
    const before = this.#table[entry] === hash ? Math.abs(this.#table[entry + 1]!) : 0;
    const position = this.#roomAt(before) >= sizeBytes ? before : this.#append(sizeBytes);
    const number = Math.floor(position / this.#chunkBytes);
    const chunk = this.#chunks[number % CHUNKS]!;
    const at = (position - number * this.#chunkBytes) | 0;
    writeU16be(chunk, at, key.length);
    writeU32be(chunk, at + 2, value.length);
    chunk.set(key, at + HEADER);
    chunk.set(value, at + HEADER + key.length);
    this.#table[entry] = hash;
    this.#table[entry + 1] = position;
  }

  delete(hash: number): void {
    const entry = this.#entryFor(hash);
    if (this.#table[entry] === hash) this.#table[entry + 1] = -Math.abs(this.#table[entry + 1]!);
  }

  /** Returns the length of the entry at a position, or 0 if it is in the older half or evicted. */
  #roomAt(position: number): number {
    const number = Math.floor(position / this.#chunkBytes);
    if (number === 0 || number <= this.#last - CHUNKS / 2) return 0;
    return readU32be(
      this.#chunks[number % CHUNKS]!,
      (position - number * this.#chunkBytes + 6) | 0,
    );
  }

  /** Reserves space for an entry and returns its position. */
  #append(sizeBytes: number): number {
    if (this.#usedBytes + sizeBytes > this.#chunkBytes) {
      this.#last += 1;
      this.#usedBytes = 0;
    }
    const chunk = (this.#chunks[this.#last % CHUNKS] ??= new Uint8Array(this.#chunkBytes));
    const at = this.#usedBytes;
    writeU32be(chunk, at + 6, sizeBytes);
    this.#usedBytes += sizeBytes;
    return this.#last * this.#chunkBytes + at;
  }

  /** Returns the table entry with this hash, or else the oldest one in its bucket. */
  #entryFor(hash: number): number {
    const table = this.#table;
    const first = (hash % this.#buckets) * WAYS * 2;
    let oldest = first;
    for (let entry = first; entry < first + WAYS * 2; entry += 2) {
      if (table[entry] === hash) return entry;
      if (Math.abs(table[entry + 1]!) < Math.abs(table[oldest + 1]!)) oldest = entry;
    }
    return oldest;
  }
}

function copyOf(chunk: Uint8Array, at: number, length: number): Uint8Array {
  const copy = transientBytes(length);
  if (length > 64) copy.set(chunk.subarray(at, at + length));
  else for (let i = 0; i < length; i++) copy[i] = chunk[at + i]!;
  return copy;
}

const MARK_BITS_MAX = 16;

/**
 * Remembers the last batch that changed a key, so that a slow read cannot put an old value into a
 * cache. Keys share marks, so a key may be reported as changed when it was not.
 */
export class ChangeMarks {
  readonly #batches: Float64Array;
  readonly #mask: number;

  /** A small cache gets about one mark for each 128 bytes. */
  constructor(cacheBytes: number) {
    const bits = Math.min(MARK_BITS_MAX, 32 - Math.clz32(cacheBytes / 256));
    this.#batches = new Float64Array(1 << bits);
    this.#mask = this.#batches.length - 1;
  }

  /** Batch numbers must not decrease. */
  mark(hash: number, batch: number): void {
    this.#batches[hash & this.#mask] = batch;
  }

  isChangedAfter(hash: number, batch: number): boolean {
    return this.#batches[hash & this.#mask]! > batch;
  }
}
