import type { Hash64 } from '../../stdx/hash64.js';

/** The hash of the empty set of records. */
export const NO_RECORDS: Hash64 = { hi: 0, lo: 0 };

/** The hashes of consecutive leaves: two words each, the high one first. */
export type LeafHashes = Uint32Array<ArrayBuffer>;

/** Allocates hashes for `count` empty leaves. */
export function emptyLeaves(count: number): LeafHashes {
  return new Uint32Array(2 * count);
}

/** Returns the leaf hash at index `place`. */
export function hashAt(hashes: LeafHashes, place: number): Hash64 {
  return { hi: hashes[2 * place] ?? 0, lo: hashes[2 * place + 1] ?? 0 };
}

/** Adds records to a leaf or removes them; XOR is its own inverse. */
export function xorAt(hashes: LeafHashes, place: number, { hi, lo }: Hash64): void {
  hashes[2 * place] = (hashes[2 * place] ?? 0) ^ hi;
  hashes[2 * place + 1] = (hashes[2 * place + 1] ?? 0) ^ lo;
}

/** XORs `more` into `hashes`, leaf by leaf. Both must have the same length. */
export function xorAll(hashes: LeafHashes, more: LeafHashes): void {
  for (let i = 0; i < hashes.length; i++) hashes[i] = (hashes[i] ?? 0) ^ (more[i] ?? 0);
}

/**
 * Returns the hash of the symmetric difference of two sets, which is `NO_RECORDS` for equal sets.
 */
export function xorOf(a: Hash64, b: Hash64): Hash64 {
  return { hi: (a.hi ^ b.hi) >>> 0, lo: (a.lo ^ b.lo) >>> 0 };
}

export function sameHash(a: Hash64, b: Hash64): boolean {
  return a.hi === b.hi && a.lo === b.lo;
}

/** Whether the two hashes at index `place` are equal. */
export function isSameAt(a: LeafHashes, b: LeafHashes, place: number): boolean {
  return a[2 * place] === b[2 * place] && a[2 * place + 1] === b[2 * place + 1];
}

/**
 * Returns the Merkle tree node that covers the leaves in [from, to). Like a leaf, it is the XOR of
 * its record hashes, so the tree can be split anywhere and requests need not align with fixed inner
 * nodes.
 */
export function foldLeaves(hashes: LeafHashes, from: number, to: number): Hash64 {
  let hi = 0;
  let lo = 0;
  for (let i = 2 * from; i < 2 * to; i += 2) {
    hi ^= hashes[i] ?? 0;
    lo ^= hashes[i + 1] ?? 0;
  }
  return { hi: hi >>> 0, lo: lo >>> 0 };
}
