/** Maximum bytes read and checksummed in one step. */
export const PART_BYTES = 256 * 1024;

/** Each block of a table is followed by its type and a checksum of the block and type. */
export const TRAILER_BYTES = 5;

/**
 * LevelDB appends a type and a sequence number to each key, and aborts the process if a key is
 * shorter than this.
 */
export const KEY_SUFFIX_BYTES = 8;

/** A byte range of a file. */
export interface FilePart {
  readonly offset: number;
  readonly length: number;
}

/**
 * A file check that does no I/O itself. It yields the range it needs next and receives those bytes,
 * which stay valid until it requests more. Each step takes about a millisecond. `PAUSE` yields to
 * the event loop without reading.
 */
export type FileCheck<T> = Generator<FilePart, T, Uint8Array>;

export const PAUSE: FilePart = { offset: 0, length: 0 };

/** A file differs from what LevelDB wrote. The message is worded to follow the file name. */
export class FileDamage extends Error {
  /** Whether LevelDB can still read the file. */
  readonly isReadable: boolean;

  constructor(message: string, isReadable = false) {
    super(message);
    this.isReadable = isReadable;
  }
}

/**
 * Reads the fields of LevelDB's formats sequentially.
 * @throws FileDamage if a field runs past the end
 */
export class VarintReader {
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #at: number;

  constructor(bytes: Uint8Array, start = 0, end = bytes.length) {
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
  }

  get position(): number {
    return this.#at;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#end;
  }

  /** Reads a varint32 or varint64 below 2^53. */
  varint(): number {
    let value = 0;
    for (let factor = 1; factor <= 2 ** 49; factor *= 128) {
      if (this.isAtEnd) break;
      const byte = this.#bytes[this.#at++]!;
      value += (byte & 0x7f) * factor;
      // LevelDB always uses the shortest encoding.
      if (byte === 0 && factor > 1) break;
      if (byte < 128 && value <= Number.MAX_SAFE_INTEGER) return value;
    }
    throw new FileDamage('has an invalid varint');
  }

  skip(length: number): void {
    if (length > this.#end - this.#at) throw new FileDamage('has a truncated field');
    this.#at += length;
  }

  /** Returns a view of the next bytes, without copying. */
  take(length: number): Uint8Array {
    this.skip(length);
    return this.#bytes.subarray(this.#at - length, this.#at);
  }
}

/**
 * LevelDB masks stored checksums by rotating them and adding this constant, because it also
 * checksums data that contains checksums.
 */
const MASK = 0xa282ead8;

export function masked(sum: number): number {
  return (((sum >>> 15) | (sum << 17)) + MASK) >>> 0;
}

/** Reads and unmasks the checksum at an offset. */
export function unmasked(bytes: Uint8Array, at: number): number {
  const rotated = (readU32le(bytes, at) - MASK) >>> 0;
  return ((rotated >>> 17) | (rotated << 15)) >>> 0;
}

export function readU32le(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0
  );
}
