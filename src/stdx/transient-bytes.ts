class Slabs {
  #slab: ArrayBuffer;
  readonly #slabBytes: number;
  #usedBytes = 0;

  constructor(slabBytes: number) {
    this.#slab = new ArrayBuffer(slabBytes);
    this.#slabBytes = slabBytes;
  }

  take(length: number): Uint8Array {
    if (this.#usedBytes + length > this.#slabBytes) {
      this.#slab = new ArrayBuffer(this.#slabBytes);
      this.#usedBytes = 0;
    }
    this.#usedBytes += length;
    return new Uint8Array(this.#slab, this.#usedBytes - length, length);
  }
}

/** Small arrays have their own slabs, so that they do not keep the memory of large ones alive. */
const SMALL_BYTES = 512;
/** Larger arrays would waste too much of a slab. */
const POOLED_BYTES = 16 * 1024;

const small = new Slabs(8 * 1024);
const large = new Slabs(64 * 1024);

/**
 * Allocates zeroed bytes from a shared slab, which saves a native allocation per array. An array
 * keeps its whole slab alive, so use this only for bytes that are dropped soon.
 */
export function transientBytes(length: number): Uint8Array {
  if (length <= SMALL_BYTES) return small.take(length);
  return length <= POOLED_BYTES ? large.take(length) : new Uint8Array(length);
}

/** Allocates zeroed bytes that share nothing, for arrays that may live long. */
export function ownBytes(length: number): Uint8Array {
  return new Uint8Array(length);
}

/** A view that is kept holds a buffer of at most this many times its own size. */
const KEPT_RATIO = 8;

/** Slabs for copies of more than 2^(i-1) and at most 2^i bytes, which stay within that ratio. */
const keptSlabs: Slabs[] = [];

/**
 * Returns bytes that may be kept for long: `view`, or a copy of the same class if the view holds a
 * much larger buffer.
 */
export function keptBytes(view: Uint8Array): Uint8Array {
  const { length } = view;
  if (view.buffer.byteLength <= KEPT_RATIO * length) return view;
  // The `slice` of a Buffer does not copy.
  if (view.constructor !== Uint8Array || length === 0 || length > POOLED_BYTES)
    return Uint8Array.prototype.slice.call(view);
  const bits = 32 - Math.clz32(length - 1);
  const copy = (keptSlabs[bits] ??= new Slabs((KEPT_RATIO << bits) / 2)).take(length);
  copy.set(view);
  return copy;
}
