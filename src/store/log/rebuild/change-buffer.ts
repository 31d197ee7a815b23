import { readU16be, readU32be, writeU16be, writeU32be } from '../../../stdx/bytes.js';

/** `kind u8 | key length u16be | value length u32be`, followed by the key and the value. */
export const CHANGE_HEADER = 7;

/** A put holds an index entry or a raw value, and a carried removal holds its origin. */
export const CHANGE = { put: 0, remove: 1, carried: 2 } as const;

const FIRST_BYTES = 16 * 1024;
/** Fewer keys than this are sorted by insertion. */
const FEW = 24;
/** One bucket for each byte, after one for keys that have ended. */
const BUCKETS = 257;

/** Collects changes to the index in log order, outside the JavaScript heap, and sorts them by key. */
export class ChangeBuffer {
  #bytes = new Uint8Array(FIRST_BYTES);
  #usedBytes = 0;
  #count = 0;

  get sizeBytes(): number {
    return this.#usedBytes;
  }

  add(kind: number, key: Uint8Array, value: Uint8Array): void {
    const at = this.#usedBytes;
    const end = at + CHANGE_HEADER + key.length + value.length;
    if (end > this.#bytes.length) {
      const grown = new Uint8Array(Math.ceil(1.5 * end));
      grown.set(this.#bytes);
      this.#bytes = grown;
    }
    const bytes = this.#bytes;
    bytes[at] = kind;
    writeU16be(bytes, at + 1, key.length);
    writeU32be(bytes, at + 3, value.length);
    bytes.set(key, at + CHANGE_HEADER);
    bytes.set(value, at + CHANGE_HEADER + key.length);
    this.#usedBytes = end;
    this.#count += 1;
  }

  /**
   * Empties the buffer into blocks of whole changes, sorted by key and then in log order. Take all
   * blocks before the next `add`.
   */
  *drain(blockBytes: number): Generator<Uint8Array, void, undefined> {
    const bytes = this.#bytes;
    const offsets = new Uint32Array(this.#count);
    for (let i = 1; i < offsets.length; i++) offsets[i] = endOfChange(bytes, offsets[i - 1]!);
    this.#usedBytes = this.#count = 0;
    new KeySort(bytes, offsets).run();
    let block = new Uint8Array(0);
    let filled = 0;
    for (const at of offsets) {
      const length = endOfChange(bytes, at) - at;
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

export function endOfKey(bytes: Uint8Array, at: number): number {
  return at + CHANGE_HEADER + readU16be(bytes, at + 1);
}

export function endOfChange(bytes: Uint8Array, at: number): number {
  return endOfKey(bytes, at) + readU32be(bytes, at + 3);
}

/** Offsets whose keys agree in their first `depth` bytes. */
interface Group {
  readonly start: number;
  readonly end: number;
  readonly depth: number;
}

/** A stable radix sort, most significant byte first. Its time is linear in the keys' bytes. */
class KeySort {
  readonly #bytes: Uint8Array;
  readonly #offsets: Uint32Array;
  readonly #moved: Uint32Array;
  readonly #buckets: Uint16Array;
  readonly #places = new Uint32Array(BUCKETS);
  readonly #groups: Group[] = [];

  constructor(bytes: Uint8Array, offsets: Uint32Array) {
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
      if (difference !== 0 || bucket === 0) return difference > 0;
    }
  }

  #bucketOf(offset: number, depth: number): number {
    const at = offset + CHANGE_HEADER + depth;
    return at < endOfKey(this.#bytes, offset) ? this.#bytes[at]! + 1 : 0;
  }
}
