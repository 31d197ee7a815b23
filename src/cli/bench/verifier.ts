import { createHash } from 'node:crypto';
import { readU16be, readU32be, readU48be } from '../../stdx/bytes.js';

/** A value starts with its key's number (4 bytes), its writer (2) and the writer's sequence (6). */
const HEADER_BYTES = 12;
export const MIN_VALUE_BYTES = 16;
/** A prime, so that every field of the header changes where in the noise the rest begins. */
const NOISE_BYTES = 1_048_573;
/** Only this many keys are checked for stale values, at 12 bytes each. */
const TRACKED_KEYS = 1_000_000;

/** What can be wrong with the result of a read. */
export const WRONG_READS = {
  WRONG_KEY: 'has the value of another key',
  DAMAGED_VALUE: 'has a value that was never written',
  MISSING_KEY: 'is missing, although its write was acknowledged',
  STALE_VALUE: 'has a value that an acknowledged write had replaced',
} as const;

export type WrongRead = keyof typeof WRONG_READS;

/**
 * Makes incompressible values that identify their write, and checks the values that are read.
 *
 * Overlapping writes may apply in either order, and a failed one at any later time. So a write
 * makes earlier ones stale only if all of them had succeeded when it began. Values of other writers
 * have no known order, except for a key's first value, which has sequence 0.
 */
export class Verifier {
  readonly #valueBytes: number;
  readonly #writer: number;
  readonly #noise: Buffer;
  readonly #unsettled: Uint32Array;
  readonly #watermarks: Float64Array;
  #sequence = 0;

  constructor(keys: number, valueBytes: number, writer: number) {
    this.#valueBytes = valueBytes;
    this.#writer = writer;
    this.#noise = createHash('shake128', { outputLength: NOISE_BYTES + valueBytes }).digest();
    this.#unsettled = new Uint32Array(Math.min(keys, TRACKED_KEYS));
    this.#watermarks = new Float64Array(this.#unsettled.length);
  }

  value(key: number, sequence = 0): Uint8Array {
    const value = Buffer.allocUnsafe(this.#valueBytes);
    value.writeUInt32BE(key, 0);
    value.writeUInt16BE(this.#writer, 4);
    value.writeUIntBE(sequence, 6, 6);
    value.set(this.#bodyOf(value), HEADER_BYTES);
    return value;
  }

  /** Stores a key's next value with `put`. */
  async write(key: number, put: (value: Uint8Array) => Promise<unknown>): Promise<void> {
    const sequence = ++this.#sequence;
    const isTracked = key < this.#unsettled.length;
    const isAlone = isTracked && this.#unsettled[key]!++ === 0;
    await put(this.value(key, sequence));
    if (isTracked) this.#unsettled[key]! -= 1;
    if (isAlone) this.#watermarks[key] = sequence;
  }

  /** The lowest sequence that a read which starts now may return. */
  watermark(key: number): number {
    return this.#watermarks[key] ?? 0;
  }

  /** Checks the values of a key. It has several if they are siblings. */
  check(
    key: number,
    values: readonly { readonly value: Uint8Array }[],
    watermark: number,
  ): WrongRead | undefined {
    let isFresh = false;
    for (const { value } of values) {
      if (value.length !== this.#valueBytes) return 'DAMAGED_VALUE';
      if (this.#bodyOf(value).compare(value, HEADER_BYTES) !== 0) return 'DAMAGED_VALUE';
      if (readU32be(value, 0) !== key) return 'WRONG_KEY';
      const sequence = readU48be(value, 6);
      isFresh ||= sequence >= watermark || (sequence > 0 && readU16be(value, 4) !== this.#writer);
    }
    if (isFresh) return undefined;
    return values.length === 0 ? 'MISSING_KEY' : 'STALE_VALUE';
  }

  #bodyOf(header: Uint8Array): Buffer {
    let at = 0;
    for (let i = 0; i < HEADER_BYTES; i++) at = ((at + header[i]!) * 1_021) % NOISE_BYTES;
    return this.#noise.subarray(at, at + this.#valueBytes - HEADER_BYTES);
  }
}
