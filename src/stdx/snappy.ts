import { readU32be } from './bytes.js';
import { allSteps, type Steps } from './steps.js';

/** Maximum expansion ratio: a 3-byte Snappy element produces at most 64 bytes. */
const MAX_EXPANSION = 22;
/** Elements to decode in one step. */
const ELEMENTS_AT_ONCE = 16_384;
/** What a literal with one byte of overhead, and a copy with three, can express. */
const MAX = { literal: 60, copy: 64, offset: 0xffff };
const HASH_BITS = 12;

type NativeSnappy = Readonly<Record<'compress' | 'uncompress', (input: Uint8Array) => Uint8Array>>;
let native: NativeSnappy | undefined;

/** Installs or removes a faster implementation. It must throw on an invalid block. */
export function useNativeSnappy(implementation: NativeSnappy | undefined): void {
  native = implementation;
}

/** Encodes a block in Snappy's raw format. */
export function compress(input: Uint8Array): Uint8Array {
  if (native !== undefined) return native.compress(input);
  const output = new Uint8Array(input.length + Math.ceil(input.length / MAX.literal) + 8);
  const seen = new Uint32Array(1 << HASH_BITS);
  let from = 0;
  let to = 0;
  let left = input.length;
  for (; left >= 128; left >>>= 7) output[to++] = left | 128;
  output[to++] = left;
  const literalsUpTo = (end: number): void => {
    while (from < end) {
      let size = Math.min(MAX.literal, end - from);
      for (output[to++] = (size - 1) << 2; size > 0; size--) output[to++] = input[from++]!;
    }
  };
  for (let at = 1; at + 4 <= input.length; at = Math.max(at + 1, from)) {
    const hash = Math.imul(readU32be(input, at), 0x1e35a7bd) >>> (32 - HASH_BITS);
    const back = at - seen[hash]!;
    seen[hash] = at;
    let size = 0;
    while (size < MAX.copy && input[at + size] === input[at + size - back]) size++;
    if (size < 4 || back > MAX.offset) continue;
    literalsUpTo(at);
    output[to++] = ((size - 1) << 2) | 2;
    output[to++] = back;
    output[to++] = back >>> 8;
    from += size;
  }
  literalsUpTo(input.length);
  return output.subarray(0, to);
}

/** Returns the length that a block states, or NaN if it cannot have that length. */
export function uncompressedLength(input: Uint8Array): number {
  let length = 0;
  for (let at = 0; at < Math.min(5, input.length); at++) {
    length += (input[at]! & 127) * (1 << (7 * at));
    if (input[at]! < 128) return length > input.length * MAX_EXPANSION ? NaN : length;
  }
  return NaN;
}

/** Decodes a block. Returns undefined if it is invalid. */
export function uncompress(input: Uint8Array): Uint8Array | undefined {
  if (native === undefined) return allSteps(uncompressInSteps(input));
  if (Number.isNaN(uncompressedLength(input))) return undefined;
  try {
    const output = native.uncompress(input);
    // A Buffer's `slice` would share memory instead of copying.
    return new Uint8Array(output.buffer, output.byteOffset, output.length);
  } catch {
    return undefined;
  }
}

export function* uncompressInSteps(input: Uint8Array): Steps<Uint8Array | undefined> {
  const length = uncompressedLength(input);
  if (Number.isNaN(length)) return undefined;
  const output = new Uint8Array(length);
  let from = input.findIndex((byte) => byte < 128) + 1;
  let to = 0;
  let elements = 0;
  while (from < input.length) {
    if (++elements % ELEMENTS_AT_ONCE === 0) yield;
    const tag = input[from++]!;
    const kind = tag & 3;
    // The bytes after the tag hold a long literal's length or a copy's offset.
    const extra = kind === 0 ? Math.max(0, (tag >>> 2) - 59) : EXTRA_BYTES[kind]!;
    if (from + extra > input.length) return undefined;
    let number = 0;
    for (let i = 0; i < extra; i++) number += input[from + i]! * (1 << (8 * i));
    from += extra;
    if (kind === 0) {
      const size = (extra === 0 ? tag >>> 2 : number) + 1;
      if (from + size > input.length || to + size > length) return undefined;
      output.set(input.subarray(from, from + size), to);
      from += size;
      to += size;
      continue;
    }
    const size = kind === 1 ? ((tag >>> 2) & 7) + 4 : (tag >>> 2) + 1;
    const back = kind === 1 ? (tag >>> 5) * 256 + number : number;
    if (back === 0 || back > to || to + size > length) return undefined;
    // A copy may overlap its own output, which repeats the pattern.
    for (const end = to + size; to < end; to++) output[to] = output[to - back]!;
  }
  return to === length ? output : undefined;
}

/** Number of offset bytes for each kind of copy. */
const EXTRA_BYTES = [0, 1, 2, 4];
