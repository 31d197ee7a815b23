/**
 * A 64-bit number as two unsigned halves, because a JavaScript number holds 53 bits and a BigInt
 * allocates.
 */
export interface Hash64 {
  readonly hi: number;
  readonly lo: number;
}

/**
 * Computes HalfSipHash-2-4 of the first `length` bytes under a 64-bit `key`. Collisions cannot be
 * constructed without the key. This is SipHash (Aumasson and Bernstein) on 32-bit words, which
 * suits JavaScript. `lo` is the first word of the little-endian output. Use it for digests that
 * nodes compare, not for signatures.
 */
export function hash64(bytes: Uint8Array, key: Hash64, length = bytes.length): Hash64 {
  const words = (length >>> 2) + 1;
  let v0 = key.lo | 0;
  let v1 = key.hi ^ 0xee;
  let v2 = key.lo ^ 0x6c796765;
  let v3 = key.hi ^ 0x74656462;
  let lo = 0;
  // One loop handles the words (2 rounds each) and both finalisation steps (4 rounds each). The
  // round is written once and its state stays in locals, which is five times as fast as passing an
  // array to a function.
  for (let step = 0; step < words + 2; step++) {
    const word = step < words ? wordAt(bytes, step, length) : 0;
    if (step < words) v3 ^= word;
    else if (step === words) v2 ^= 0xee;
    else {
      lo = v1 ^ v3;
      v1 ^= 0xdd;
    }
    for (let rounds = step < words ? 2 : 4; rounds > 0; rounds--) {
      v0 = (v0 + v1) | 0;
      v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
      v0 = (v0 << 16) | (v0 >>> 16);
      v2 = (v2 + v3) | 0;
      v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
      v0 = (v0 + v3) | 0;
      v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
      v2 = (v2 + v1) | 0;
      v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
      v2 = (v2 << 16) | (v2 >>> 16);
    }
    v0 ^= word;
  }
  return { hi: (v1 ^ v3) >>> 0, lo: lo >>> 0 };
}

/**
 * Reads a little-endian word. The last word holds the remaining bytes, with the low byte of the
 * length on top.
 */
function wordAt(bytes: Uint8Array, index: number, length: number): number {
  const at = index * 4;
  if (at + 4 <= length) {
    return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
  }
  let word = length << 24;
  for (let i = length - 1; i >= at; i--) word |= bytes[i]! << (8 * (i - at));
  return word;
}
