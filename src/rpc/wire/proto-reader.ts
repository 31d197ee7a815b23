import { LIMITS } from '../../core/limits.js';
import type { Stamp, Version } from '../../core/version/version.js';
import { utf8Decode } from '../../stdx/bytes.js';
import { keptBytes } from '../../stdx/transient-bytes.js';
import { BadFrame } from './bad-frame.js';
import { FIXED32, FIXED64, LENGTH, VARINT } from './proto-writer.js';

const U32 = 0x1_0000_0000;
/** Multipliers for varint bytes beyond 28 bits, where shifts would overflow. */
const PLACES = [0x1000_0000, 0x8_0000_0000, 0x400_0000_0000, 0x2_0000_0000_0000];

const INTERNED_LENGTH = 64;
const INTERNED_SLOTS = 256;
/**
 * A cache of recurring short strings: levels, namespaces and node names. A hash collision replaces
 * the entry.
 */
const interned: (string | undefined)[] = Array.from({ length: INTERNED_SLOTS }, () => undefined);

/** Up to this size a copy costs no more than a view, and does not keep the frame alive. */
const COPIED_BYTES = 64;

const scratch = new DataView(new ArrayBuffer(8));

/** A message while its fields are read. */
export type Writable<T> = { -readonly [Name in keyof T]: T[Name] };

/** Reads one field's value into `into`. A field that it does not read is skipped. */
type ReadField<T> = (reader: ProtoReader, field: number, into: T) => void;

/**
 * Reads protobuf fields from one message, and throws BadFrame on truncated or invalid input. Byte
 * fields over 64 bytes are views into the message, so copy any that you retain.
 */
export class ProtoReader {
  readonly #bytes: Uint8Array;
  #position = 0;
  #limit: number;
  /** The wire type of the current field. */
  #type = VARINT;

  constructor(bytes: Uint8Array) {
    // Use a plain Uint8Array: its `subarray` is faster than Buffer's and returns plain arrays too.
    this.#bytes = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#limit = bytes.length;
  }

  /** The bytes read so far. */
  get position(): number {
    return this.#position;
  }

  /**
   * Returns the next field's tag (number * 8 + wire type), or 0 at the end of the current message.
   */
  tag(): number {
    if (this.#position === this.#limit) return 0;
    const tag = this.#varint();
    if (tag < 8 || tag >= U32) throw new BadFrame(`invalid field tag ${tag}`);
    this.#type = tag & 7;
    return tag;
  }

  /**
   * Reads the fields of a whole frame, and limits their number. A request can be only a few bytes,
   * so the frame's size alone does not bound the work.
   */
  frame<T>(into: T, readField: ReadField<T>): T {
    return this.#fields(into, readField, LIMITS.frameFields);
  }

  /** Reads the fields of the nested message at the current position. */
  message<T>(into: T, readField: ReadField<T>): T {
    const outer = this.#limit;
    const length = this.#length();
    this.#limit = this.#position + length;
    this.#fields(into, readField, length);
    this.#limit = outer;
    return into;
  }

  /** Reads an unsigned integer of up to 53 bits. */
  uint(): number {
    this.#expect(VARINT);
    return this.#varint();
  }

  bool(): boolean {
    return this.uint() !== 0;
  }

  double(): number {
    this.#expect(FIXED64);
    const at = this.#take(8);
    for (let i = 0; i < 8; i++) scratch.setUint8(i, this.#bytes[at + i]!);
    return scratch.getFloat64(0, true);
  }

  fixed32(): number {
    this.#expect(FIXED32);
    const at = this.#take(4);
    const bytes = this.#bytes;
    return (
      (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0
    );
  }

  bytes(): Uint8Array {
    const length = this.#length();
    const at = this.#take(length);
    return length > COPIED_BYTES
      ? this.#bytes.subarray(at, at + length)
      : this.#bytes.slice(at, at + length);
  }

  /** Like `bytes`, for a field that may be kept for long. */
  keptBytes(): Uint8Array {
    const bytes = this.bytes();
    return bytes.length > COPIED_BYTES ? keptBytes(bytes) : bytes;
  }

  /** Like `bytes`, but always a view, for a field that is decoded at once. */
  view(): Uint8Array {
    const length = this.#length();
    const at = this.#take(length);
    return this.#bytes.subarray(at, at + length);
  }

  string(): string {
    const length = this.#length();
    const at = this.#take(length);
    if (length > INTERNED_LENGTH) return utf8Decode(this.#bytes.subarray(at, at + length));
    let hash = length;
    for (let i = 0; i < length; i++) hash = (Math.imul(hash, 31) + this.#bytes[at + i]!) | 0;
    const slot = (hash ^ (hash >>> 16)) & (INTERNED_SLOTS - 1);
    const known = interned[slot];
    if (known !== undefined && this.#spells(known, at, length)) return known;
    const text = utf8Decode(this.#bytes.subarray(at, at + length));
    interned[slot] = text;
    return text;
  }

  stamp(): Stamp {
    const length = this.#length();
    if (length !== 8) throw new BadFrame(`a timestamp of ${length} bytes`);
    const at = this.#take(8);
    const low = this.#u32be(at + 4);
    return { ms: this.#u32be(at) * 0x1_0000 + (low >>> 16), logical: low & 0xffff };
  }

  /** Reads a version, or returns undefined if the field is empty. */
  version(): Version | undefined {
    const length = this.#length();
    if (length === 0) return undefined;
    if (length !== 16) throw new BadFrame(`a version of ${length} bytes`);
    const at = this.#take(16);
    const low = this.#u32be(at + 4);
    return {
      ms: this.#u32be(at) * 0x1_0000 + (low >>> 16),
      logical: low & 0xffff,
      writerHi: this.#u32be(at + 8),
      writerLo: this.#u32be(at + 12),
    };
  }

  /** Skips the value of the current field. */
  skip(): void {
    const type = this.#type;
    if (type === VARINT) this.#skipVarint();
    else if (type === FIXED64) this.#take(8);
    else if (type === LENGTH) this.#take(this.#length());
    else if (type === FIXED32) this.#take(4);
    else throw new BadFrame(`unsupported wire type ${type}`);
  }

  #fields<T>(into: T, readField: ReadField<T>, max: number): T {
    for (let count = 1, tag = this.tag(); tag !== 0; count += 1, tag = this.tag()) {
      if (count > max) throw new BadFrame(`a frame with more than ${max} fields`);
      const position = this.#position;
      readField(this, tag >>> 3, into);
      // Every value has at least one byte.
      if (this.#position === position) this.skip();
    }
    return into;
  }

  #expect(type: number): void {
    if (this.#type !== type) throw new BadFrame(`a field of the wrong wire type ${this.#type}`);
  }

  #spells(text: string, at: number, length: number): boolean {
    if (text.length !== length) return false;
    for (let i = 0; i < length; i++) {
      const byte = this.#bytes[at + i]!;
      if (byte >= 0x80 || text.charCodeAt(i) !== byte) return false;
    }
    return true;
  }

  #length(): number {
    this.#expect(LENGTH);
    const length = this.#varint();
    if (length > this.#limit - this.#position)
      throw new BadFrame('a field longer than its message');
    return length;
  }

  #take(length: number): number {
    const at = this.#position;
    if (length > this.#limit - at) throw new BadFrame('a field longer than its message');
    this.#position = at + length;
    return at;
  }

  #u32be(at: number): number {
    const bytes = this.#bytes;
    return (
      ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
    );
  }

  /** Skips any varint of up to ten bytes, whereas `uint` accepts only values below 2^53. */
  #skipVarint(): void {
    for (let i = 0; i < 10; i++) if (this.#bytes[this.#take(1)]! < 0x80) return;
    throw new BadFrame('a number of more than 64 bits');
  }

  #varint(): number {
    const bytes = this.#bytes;
    let position = this.#position;
    const limit = this.#limit;
    let value = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      if (position >= limit) throw new BadFrame('a truncated varint');
      const byte = bytes[position++]!;
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) {
        this.#position = position;
        return value;
      }
    }
    for (const place of PLACES) {
      if (position >= limit) throw new BadFrame('a truncated varint');
      const byte = bytes[position++]!;
      value += (byte & 0x7f) * place;
      if (byte < 0x80) {
        this.#position = position;
        if (value > Number.MAX_SAFE_INTEGER) break;
        return value;
      }
    }
    throw new BadFrame('a number of more than 53 bits');
  }
}
