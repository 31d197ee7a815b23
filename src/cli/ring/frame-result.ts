import type { RingFrame } from './ring-frame.js';

/** The fields shared by all JSON results about the ring. */
export function frameResult({ viewedFrom: _, ...frame }: RingFrame): object {
  return { ...frame, pending: frame.pending ?? null };
}
