const SLAB_BYTES = 64 * 1024;
/** Larger arrays would waste too much of a slab. */
const POOLED_BYTES = 4096;

let slab = new ArrayBuffer(SLAB_BYTES);
let usedBytes = 0;

/**
 * Allocates zeroed bytes from a shared slab, which saves a native allocation per array. An array
 * keeps its whole slab alive, so use this only for bytes that are dropped soon.
 */
export function transientBytes(length: number): Uint8Array {
  if (length > POOLED_BYTES) return new Uint8Array(length);
  if (usedBytes + length > SLAB_BYTES) {
    slab = new ArrayBuffer(SLAB_BYTES);
    usedBytes = 0;
  }
  usedBytes += length;
  return new Uint8Array(slab, usedBytes - length, length);
}
