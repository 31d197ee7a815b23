import type { Version } from './version/version.js';

const U32 = 0x1_0000_0000;
/** Up to this size a copy costs no more than a view, and does not keep its source alive. */
const SMALL_BYTES = 64;
const SCRATCH = new Uint8Array(64 * 1024);

/** Thrown for bytes that end before their last field, or contain an unknown tag. */
export class MalformedFields extends Error {}

/**
 * Writes the big-endian fields of stored state and messages. All writers share one buffer, so use
 * or copy the result before creating the next writer.
 */
export class FieldWriter {
  #bytes: Uint8Array = SCRATCH;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** The bytes written so far, valid until another writer is used. */
  view(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  copy(): Uint8Array {
    return this.#bytes.slice(0, this.#length);
  }

  /** Copies the bytes to the start of `target`, and returns it. */
  copyInto(target: Uint8Array): Uint8Array {
    const bytes = this.#bytes;
    if (this.#length > SMALL_BYTES) target.set(this.view());
    else for (let i = 0; i < this.#length; i++) target[i] = bytes[i]!;
    return target;
  }

  u8(value: number): this {
    const at = this.#take(1);
    this.#bytes[at] = value;
    return this;
  }

  u16(value: number): this {
    return this.u8(value >>> 8).u8(value);
  }

  u32(value: number): this {
    const at = this.#take(4);
    const bytes = this.#bytes;
    bytes[at] = value >>> 24;
    bytes[at + 1] = value >>> 16;
    bytes[at + 2] = value >>> 8;
    bytes[at + 3] = value;
    return this;
  }

  u48(value: number): this {
    return this.u16(Math.floor(value / U32)).u32(value >>> 0);
  }

  version({ ms, logical, writerHi, writerLo }: Version): this {
    return this.u48(ms).u16(logical).u32(writerHi).u32(writerLo);
  }

  versions(versions: readonly Version[]): this {
    return this.list(versions, (one) => this.version(one));
  }

  /** Writes bytes without their length. */
  raw(value: Uint8Array): this {
    const at = this.#take(value.length);
    const bytes = this.#bytes;
    if (value.length > SMALL_BYTES) bytes.set(value, at);
    else for (let i = 0; i < value.length; i++) bytes[at + i] = value[i]!;
    return this;
  }

  bytes(value: Uint8Array): this {
    return this.u32(value.length).raw(value);
  }

  optional<T>(value: T | undefined, write: (value: T) => unknown): this {
    this.u8(value === undefined ? 0 : 1);
    if (value !== undefined) write(value);
    return this;
  }

  list<T>(items: readonly T[], write: (item: T) => unknown): this {
    this.u16(items.length);
    for (const item of items) write(item);
    return this;
  }

  #take(length: number): number {
    const at = this.#length;
    if (at + length > this.#bytes.length) {
      const larger = new Uint8Array(2 * at + length + SMALL_BYTES);
      larger.set(this.view());
      this.#bytes = larger;
    }
    this.#length += length;
    return at;
  }
}

/** Reads what `FieldWriter` wrote. Large byte fields are views. @throws MalformedFields */
export class FieldReader {
  readonly #bytes: Uint8Array;
  #position = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** Whether all bytes have been read. A newer release may append fields that an older one ignores. */
  get isDone(): boolean {
    return this.#position === this.#bytes.length;
  }

  u8(): number {
    return this.#bytes[this.#take(1)]!;
  }

  u16(): number {
    return (this.u8() << 8) | this.u8();
  }

  u32(): number {
    const at = this.#take(4);
    const bytes = this.#bytes;
    return (
      ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
    );
  }

  u48(): number {
    return this.u16() * U32 + this.u32();
  }

  version(): Version {
    return { ms: this.u48(), logical: this.u16(), writerHi: this.u32(), writerLo: this.u32() };
  }

  versions(): Version[] {
    return this.list(() => this.version());
  }

  raw(length = this.#bytes.length - this.#position): Uint8Array {
    const at = this.#take(length);
    const bytes = this.#bytes;
    if (length > SMALL_BYTES) return bytes.subarray(at, at + length);
    const copy = new Uint8Array(length);
    for (let i = 0; i < length; i++) copy[i] = bytes[at + i]!;
    return copy;
  }

  bytes(): Uint8Array {
    return this.raw(this.u32());
  }

  optional<T>(read: () => T): T | undefined {
    return this.u8() === 0 ? undefined : read();
  }

  list<T>(read: () => T): T[] {
    const count = this.u16();
    if (count === 0) return [];
    // Most lists have one item, and the first `push` would reserve room for 17.
    const items = [read()];
    while (items.length < count) items.push(read());
    return items;
  }

  #take(length: number): number {
    const at = this.#position;
    if (length > this.#bytes.length - at) throw new MalformedFields('a truncated field');
    this.#position += length;
    return at;
  }
}

/** Returns what `read` makes of the bytes, or undefined if they are malformed. */
export function readFields<T>(bytes: Uint8Array, read: (fields: FieldReader) => T): T | undefined {
  try {
    return read(new FieldReader(bytes));
  } catch (error) {
    if (error instanceof MalformedFields) return undefined;
    throw error;
  }
}
