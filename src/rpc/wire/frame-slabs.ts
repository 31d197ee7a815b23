import { LIMITS } from '../../core/limits.js';

/** A full frame, plus slack for underestimated item sizes. */
const SLAB_BYTES = LIMITS.streamMessageBytes + 4096;
/** Smaller frames are cheaper to allocate than to pool. */
const LEAST_BYTES = 64 * 1024;
/** Maximum pooled slabs per process. More are needed only when many streams write concurrently. */
const KEPT = 16;

const free: Buffer[] = [];

/** Returns a frame buffer of at least `bytes`. Large frames use a pooled slab. */
export function takeSlab(bytes: number): Buffer {
  if (bytes < LEAST_BYTES || bytes > SLAB_BYTES) return Buffer.allocUnsafe(bytes);
  return free.pop() ?? Buffer.allocUnsafeSlow(SLAB_BYTES);
}

/**
 * Returns a frame's buffer to the pool. Call it only after the network layer has copied the frame.
 */
export function giveSlab(slab: ArrayBufferLike): void {
  if (slab.byteLength === SLAB_BYTES && free.length < KEPT) free.push(Buffer.from(slab));
}
