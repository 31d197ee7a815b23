import { compareKey, copyOf } from '../cursor.js';
import { KEY_SUFFIX_BYTES, readU32le, type FilePart } from './file-check.js';

const NO_BYTES = new Uint8Array(0);

/**
 * A position in one uncompressed block of a table (see LevelDB's table/block_builder.cc). It does
 * not validate the block, so verify the checksum first.
 */
export class BlockReader {
  /** The current key up to `keyEnd`, followed by LevelDB's suffix. Every move overwrites it. */
  key = new Uint8Array(64);
  readonly keyAt = 0;
  keyEnd = 0;
  /** False before the first entry and after the last. */
  isValid = false;
  #bytes: Uint8Array = NO_BYTES;
  #start = 0;
  /** The end of the entries. The offsets of the restart points follow. */
  #restartsAt = 0;
  #restarts = 0;
  #entryAt = 0;
  #valueAt = 0;
  #valueEnd = 0;
  #at = 0;

  /** Switches to the block between two offsets, and moves past its last entry. */
  reset(bytes: Uint8Array, start: number, end: number): void {
    this.#bytes = bytes;
    this.#start = start;
    // A block that a salvage has blanked is all zeros.
    this.#restarts = end - start < 4 ? 0 : readU32le(bytes, end - 4) | 0;
    this.#restartsAt = this.#restarts === 0 ? start : end - 4 - 4 * this.#restarts;
    this.#read(this.#restartsAt);
  }

  first(): void {
    this.#read(this.#start);
  }

  /** Moves to the newest entry of the first key at or after `key`. */
  seek(key: Uint8Array): void {
    if (this.#restartsAt === this.#start) return;
    let low = 0;
    let high = this.#restarts - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.#isRestartBelow(middle, key)) low = middle;
      else high = middle - 1;
    }
    this.#read(this.#restartOffset(low));
    while (this.isValid && this.compare(key) < 0) this.next();
  }

  next(): void {
    this.#read(this.#valueEnd);
  }

  previous(): void {
    const end = this.#entryAt;
    if (end === this.#start) {
      this.isValid = false;
      return;
    }
    let low = 0;
    let high = this.#restarts - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.#restartOffset(middle) < end) low = middle;
      else high = middle - 1;
    }
    this.#read(this.#restartOffset(low));
    while (this.#valueEnd < end) this.next();
  }

  compare(key: Uint8Array): number {
    return compareKey(this, key);
  }

  isDeletion(): boolean {
    return this.key[this.keyEnd] === 0;
  }

  sequence(): number {
    const at = this.keyEnd;
    return (readU32le(this.key, at) >>> 8) + readU32le(this.key, at + 4) * 2 ** 24;
  }

  /** Returns a copy of the value, or undefined for a deletion. */
  value(): Uint8Array | undefined {
    return this.isDeletion() ? undefined : copyOf(this.#bytes, this.#valueAt, this.#valueEnd);
  }

  /** Returns the block that an entry of an index points to. */
  handle(): FilePart {
    this.#at = this.#valueAt;
    return { offset: this.#readVarint(), length: this.#readVarint() };
  }

  /** Compares in place, which saves copying the key. */
  #isRestartBelow(number: number, key: Uint8Array): boolean {
    this.#at = this.#restartOffset(number) + 1;
    const length = this.#readVarint() - KEY_SUFFIX_BYTES;
    this.#readVarint();
    const bytes = this.#bytes;
    const at = this.#at;
    for (let i = 0; i < length && i < key.length; i++)
      if (bytes[at + i] !== key[i]) return bytes[at + i]! < key[i]!;
    return length < key.length;
  }

  #restartOffset(number: number): number {
    return (this.#start + readU32le(this.#bytes, this.#restartsAt + 4 * number)) | 0;
  }

  #read(entryAt: number): void {
    this.#entryAt = this.#at = entryAt;
    this.isValid = entryAt < this.#restartsAt;
    if (!this.isValid) return;
    const shared = this.#readVarint();
    const length = shared + this.#readVarint();
    const valueBytes = this.#readVarint();
    if (length > this.key.length) {
      const longer = new Uint8Array(2 * length);
      longer.set(this.key);
      this.key = longer;
    }
    const { key } = this;
    const bytes = this.#bytes;
    let at = this.#at;
    for (let i = shared; i < length; i++) key[i] = bytes[at++]!;
    this.keyEnd = length - KEY_SUFFIX_BYTES;
    this.#valueAt = at;
    this.#valueEnd = at + valueBytes;
  }

  #readVarint(): number {
    let byte = this.#bytes[this.#at++]!;
    if (byte < 128) return byte;
    let value = byte & 127;
    for (let factor = 128; byte >= 128; factor *= 128) {
      byte = this.#bytes[this.#at++]!;
      value += (byte & 127) * factor;
    }
    return value;
  }
}
