import {
  hex32,
  readU16be,
  readU32be,
  readU48be,
  writeU16be,
  writeU32be,
  writeU48be,
} from '../../stdx/bytes.js';
import type { Version } from '../version/version.js';
import type { VersionVector } from './sibling-set.js';

/** Encoded sizes of the fields that sets, contexts and writes share. */
export const FIELD_BYTES = { count: 2, dot: 16, request: 8, time: 6, u32: 4 } as const;

/** Returns the encoded size of a clock. */
export function clockBytes(clock: VersionVector): number {
  return FIELD_BYTES.count + clock.length * FIELD_BYTES.dot;
}

/** Appends big-endian fields to a buffer of known size. */
export class FieldWriter {
  readonly bytes: Uint8Array;
  #at = 0;

  constructor(sizeBytes: number) {
    this.bytes = new Uint8Array(sizeBytes);
  }

  u16(value: number): void {
    writeU16be(this.bytes, this.#take(2), value);
  }

  u32(value: number): void {
    writeU32be(this.bytes, this.#take(4), value);
  }

  /** Writes 0 for undefined. */
  time(ms: number | undefined): void {
    writeU48be(this.bytes, this.#take(6), ms ?? 0);
  }

  dot({ ms, logical, writerHi, writerLo }: Version): void {
    this.time(ms);
    this.u16(logical);
    this.u32(writerHi);
    this.u32(writerLo);
  }

  clock(clock: VersionVector): void {
    this.u16(clock.length);
    for (const dot of clock) this.dot(dot);
  }

  request(id: string): void {
    this.u32(Number.parseInt(id.slice(0, 8), 16));
    this.u32(Number.parseInt(id.slice(8), 16));
  }

  value(value: Uint8Array): void {
    this.u32(value.length);
    this.bytes.set(value, this.#take(value.length));
  }

  #take(length: number): number {
    this.#at += length;
    return this.#at - length;
  }
}

/** Reads what `FieldWriter` wrote. Fields past the end read as 0, so check `isExact` afterwards. */
export class FieldReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** Whether the fields read so far fill the buffer exactly. */
  isExact(): boolean {
    return this.#at === this.#bytes.length;
  }

  u16(): number {
    return this.#skip(2) ? readU16be(this.#bytes, this.#at - 2) : 0;
  }

  u32(): number {
    return this.#skip(4) ? readU32be(this.#bytes, this.#at - 4) : 0;
  }

  time(): number | undefined {
    const ms = this.#skip(6) ? readU48be(this.#bytes, this.#at - 6) : 0;
    return ms === 0 ? undefined : ms;
  }

  dot(): Version {
    return {
      ms: this.time() ?? 0,
      logical: this.u16(),
      writerHi: this.u32(),
      writerLo: this.u32(),
    };
  }

  clock(): VersionVector {
    return this.list(() => this.dot());
  }

  request(): string {
    return hex32(this.u32()) + hex32(this.u32());
  }

  /** Returns a view into the buffer. */
  value(): Uint8Array {
    const length = this.u32();
    this.#skip(length);
    return this.#bytes.subarray(this.#at - length, this.#at);
  }

  /** Reads a count, then that many items. */
  list<T>(read: () => T): readonly T[] {
    const items: T[] = [];
    for (let left = this.u16(); left > 0 && this.#at <= this.#bytes.length; left--)
      items.push(read());
    return items;
  }

  #skip(length: number): boolean {
    this.#at += length;
    return this.#at <= this.#bytes.length;
  }
}
