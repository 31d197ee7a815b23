import { transientBytes } from '../stdx/transient-bytes.js';

const SLAB_BYTES = 16 * 1024;

/** Allocates short-lived bytes that the caller overwrites, without clearing long ones first. */
export function unzeroedBytes(length: number): Uint8Array {
  if (length <= SLAB_BYTES) return transientBytes(length);
  return new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
}
