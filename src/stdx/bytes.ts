import { assert } from './assert.js';

// Integers are big-endian everywhere, so that comparing encoded bytes compares the numbers.

const U16 = 0x1_0000;
const U32 = 0x1_0000_0000;
const U48 = 0x1_0000_0000_0000;

/** V8 allocates arrays up to this size on its heap, far faster than the encoder allocates. */
const ON_HEAP_BYTES = 64;

const encoder = new TextEncoder();
// `ignoreBOM` keeps a leading U+FEFF: decoding must be the exact inverse of encoding.
const lossyDecoder = new TextDecoder('utf-8', { ignoreBOM: true });
const strictDecoder = new TextDecoder('utf-8', { ignoreBOM: true, fatal: true });

/** The UTF-8 bytes of `text`. */
export function utf8Encode(text: string): Uint8Array {
  if (text.length > ON_HEAP_BYTES) return encoder.encode(text);
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code > 0x7f) return encoder.encode(text);
    bytes[i] = code;
  }
  return bytes;
}

/** Decodes UTF-8 for display. Invalid bytes become U+FFFD, so the result may not round-trip. */
export function utf8Decode(bytes: Uint8Array): string {
  return lossyDecoder.decode(bytes);
}

/** Decodes UTF-8 losslessly, or returns `undefined` if the bytes are invalid. */
export function utf8DecodeStrict(bytes: Uint8Array): string | undefined {
  try {
    return strictDecoder.decode(bytes);
  } catch {
    // A fatal decoder can only report invalid input by throwing.
    return undefined;
  }
}

/** Orders byte strings as LevelDB does: by unsigned bytes, with a prefix first. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const shared = Math.min(a.length, b.length);
  for (let i = 0; i < shared; i++) {
    const difference = a[i]! - b[i]!;
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

/** Whether both hold the same bytes. */
export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) {
    if (a[i] !== b[i]) return false;
  }
  return true;
}

/** Returns a copy of the same class. The `slice` of a Buffer does not copy. */
export function copyBytes(bytes: Uint8Array): Uint8Array {
  return Uint8Array.prototype.slice.call(bytes);
}

/** Concatenates `parts` into a new array. */
export function concatBytes(...parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const whole = new Uint8Array(length);
  let offset = 0;
  for (const part of parts) {
    whole.set(part, offset);
    offset += part.length;
  }
  return whole;
}

/** `toString(16)` is slow, and decoding a sibling set formats the request id of each value. */
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

/** Parses hex digits of either case. Returns `undefined` for invalid input. */
export function fromHex(text: string): Uint8Array | undefined {
  const isValid = text.length % 2 === 0 && /^[0-9a-f]*$/i.test(text);
  return isValid ? Uint8Array.fromHex(text) : undefined;
}

/** Formats a 32-bit number, such as a token or ring hash, as eight lower-case hex digits. */
export function hex32(value: number): string {
  return (
    HEX[value >>> 24]! + HEX[(value >>> 16) & 255]! + HEX[(value >>> 8) & 255]! + HEX[value & 255]!
  );
}

/** Reads 16 bits. The caller must check the bounds. */
export function readU16be(bytes: Uint8Array, offset: number): number {
  assertRoom(bytes, offset, 2);
  return (bytes[offset]! << 8) | bytes[offset + 1]!;
}

/** Reads 32 bits. The caller must check the bounds. */
export function readU32be(bytes: Uint8Array, offset: number): number {
  assertRoom(bytes, offset, 4);
  return (
    ((bytes[offset]! << 24) |
      (bytes[offset + 1]! << 16) |
      (bytes[offset + 2]! << 8) |
      bytes[offset + 3]!) >>>
    0
  );
}

/** Reads 48 bits. The caller must check the bounds. */
export function readU48be(bytes: Uint8Array, offset: number): number {
  return readU16be(bytes, offset) * U32 + readU32be(bytes, offset + 2);
}

/** Writes an integer below 2^16. */
export function writeU16be(bytes: Uint8Array, offset: number, value: number): void {
  assertRoom(bytes, offset, 2);
  assertUnsigned(value, U16);
  bytes[offset] = value >>> 8;
  bytes[offset + 1] = value;
}

/** Writes an integer below 2^32. */
export function writeU32be(bytes: Uint8Array, offset: number, value: number): void {
  assertRoom(bytes, offset, 4);
  assertUnsigned(value, U32);
  bytes[offset] = value >>> 24;
  bytes[offset + 1] = value >>> 16;
  bytes[offset + 2] = value >>> 8;
  bytes[offset + 3] = value;
}

/** Writes an integer below 2^48. */
export function writeU48be(bytes: Uint8Array, offset: number, value: number): void {
  assertUnsigned(value, U48);
  writeU16be(bytes, offset, Math.floor(value / U32));
  writeU32be(bytes, offset + 2, value % U32);
}

function assertRoom(bytes: Uint8Array, offset: number, length: number): void {
  assert(offset >= 0 && offset + length <= bytes.length, 'an integer is out of bounds');
}

function assertUnsigned(value: number, bound: number): void {
  assert(
    Number.isInteger(value) && value >= 0 && value < bound,
    'an integer does not fit its field',
  );
}
