import { compareBytes, writeU16be, writeU32be } from '../bytes.js';
import type { ItemFormat } from './item-format.js';

const FIRST_BYTES = 16 * 1024;
/** Fewer keys than this are sorted by insertion. */
const FEW = 24;
/** One bucket for each byte, after one for keys that have ended. */
const BUCKETS = 257;

/** Packs and sorts items in one buffer, so that millions of them cost the garbage collector nothing. */
export class ItemBuffer {
  readonly #format: ItemFormat;
  #bytes = new Uint8Array(FIRST_BYTES);
  #usedBytes = 0;
  #count = 0;

  constructor(format: ItemFormat) {
    this.#format = format;
  }

  get sizeBytes(): number {
    return this.#usedBytes;
  }

  add(key: Uint8Array, value: Uint8Array, kind = 0): void {
    const { kindBytes, headerBytes } = this.#format;
    const at = this.#usedBytes;
    const end = at + headerBytes + key.length + value.length;
    if (end > this.#bytes.length) {
      const grown = new Uint8Array(Math.ceil(1.5 * end));
      grown.set(this.#bytes);
      this.#bytes = grown;
    }
    const bytes = this.#bytes;
    if (kindBytes > 0) bytes[at] = kind;
    writeU16be(bytes, at + kindBytes, key.length);
    writeU32be(bytes, at + kindBytes + 2, value.length);
    bytes.set(key, at + headerBytes);
    bytes.set(value, at + headerBytes + key.length);
    this.#usedBytes = end;
    this.#count += 1;
  }

  /** Empties the buffer. Returns its items unsorted, valid until the next `add`. */
  take(): Uint8Array {
    const items = this.#bytes.subarray(0, this.#usedBytes);
    this.#usedBytes = this.#count = 0;
    return items;
  }

  /** Empties the buffer into sorted blocks of whole items. Take them all before the next `add`. */
  *drain(blockBytes: number): Generator<Uint8Array, void, undefined> {
    const format = this.#format;
    const offsets = new Uint32Array(this.#count);
    const bytes = this.take();
    for (let i = 1; i < offsets.length; i++) offsets[i] = format.endOfItem(bytes, offsets[i - 1]!);
    new KeySort(format, bytes, offsets).run();
    let block = new Uint8Array(0);
    let filled = 0;
    for (const at of offsets) {
      const length = format.endOfItem(bytes, at) - at;
      if (filled + length > block.length) {
        if (filled > 0) yield block.subarray(0, filled);
        block = new Uint8Array(Math.max(length, Math.min(blockBytes, bytes.length)));
        filled = 0;
      }
      block.set(bytes.subarray(at, at + length), filled);
      filled += length;
    }
    if (filled > 0) yield block.subarray(0, filled);
  }
}

/** Offsets whose keys agree in their first `depth` bytes. */
interface Group {
  readonly start: number;
  readonly end: number;
  readonly depth: number;
}

/** A stable radix sort, most significant byte first. Its time is linear in the keys' bytes. */
class KeySort {
  readonly #format: ItemFormat;
  readonly #bytes: Uint8Array;
  readonly #offsets: Uint32Array;
  readonly #moved: Uint32Array;
  readonly #buckets: Uint16Array;
  readonly #places = new Uint32Array(BUCKETS);
  readonly #groups: Group[] = [];

  constructor(format: ItemFormat, bytes: Uint8Array, offsets: Uint32Array) {
    this.#format = format;
    this.#bytes = bytes;
    this.#offsets = offsets;
    this.#moved = new Uint32Array(offsets.length);
    this.#buckets = new Uint16Array(offsets.length);
  }

  run(): void {
    let group: Group | undefined = { start: 0, end: this.#offsets.length, depth: 0 };
    for (; group !== undefined; group = this.#groups.pop())
      if (group.end - group.start < FEW) this.#insert(group);
      else this.#split(group);
  }

  #split({ start, end, depth }: Group): void {
    const offsets = this.#offsets;
    const buckets = this.#buckets;
    const places = this.#places.fill(0);
    for (let i = start; i < end; i++)
      places[(buckets[i] = this.#bucketOf(offsets[i]!, depth))]! += 1;
    for (let bucket = 0, at = start; bucket < BUCKETS; bucket++) {
      const count = places[bucket]!;
      places[bucket] = at;
      if (bucket > 0 && count > 1)
        this.#groups.push({ start: at, end: at + count, depth: depth + 1 });
      at += count;
    }
    for (let i = start; i < end; i++) this.#moved[places[buckets[i]!]!++] = offsets[i]!;
    offsets.set(this.#moved.subarray(start, end), start);
    // The keys in the first bucket have ended, so they are equal.
    if (this.#format.sortsValues)
      offsets.subarray(start, places[0]).sort((a, b) => this.#compareValues(a, b));
  }

  #insert({ start, end, depth }: Group): void {
    const offsets = this.#offsets;
    for (let i = start + 1; i < end; i++) {
      const offset = offsets[i]!;
      let at = i;
      for (; at > start && this.#isAfter(offsets[at - 1]!, offset, depth); at--)
        offsets[at] = offsets[at - 1]!;
      offsets[at] = offset;
    }
  }

  #isAfter(a: number, b: number, from: number): boolean {
    for (let depth = from; ; depth++) {
      const bucket = this.#bucketOf(a, depth);
      const difference = bucket - this.#bucketOf(b, depth);
      if (difference !== 0) return difference > 0;
      if (bucket === 0) return this.#format.sortsValues && this.#compareValues(a, b) > 0;
    }
  }

  #compareValues(a: number, b: number): number {
    return compareBytes(this.#format.value(this.#bytes, a), this.#format.value(this.#bytes, b));
  }

  #bucketOf(offset: number, depth: number): number {
    const at = offset + this.#format.headerBytes + depth;
    return at < this.#format.endOfKey(this.#bytes, offset) ? this.#bytes[at]! + 1 : 0;
  }
}
