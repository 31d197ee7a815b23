import { murmur3_x86_32 } from '../../stdx/murmur3.js';

/** A point on the ring: an unsigned 32-bit number. */
export type Token = number;

/** The number of tokens: the ring wraps here. */
export const RING_SIZE = 0x1_0000_0000;

/** Node tokens are multiples of this, so that each slot lies in exactly one range. */
export const SLOT_SIZE = 4096;

export const SLOT_COUNT = RING_SIZE / SLOT_SIZE;

const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;

/**
 * Hashes a key to its token with Murmur3. If the key has a hash tag, only the tag is hashed, so
 * keys with the same tag share replicas.
 */
export function tokenOf(key: Uint8Array): Token {
  return murmur3_x86_32(partitionOf(key), 0);
}

/** Returns the bytes that are hashed, so `bob` and `{bob}:savings` are in the same partition. */
export function partitionOf(key: Uint8Array): Uint8Array {
  return hashTagOf(key) ?? key;
}

/** Returns the slot that contains a token. */
export function slotOf(token: Token): number {
  return token >>> 12;
}

/** Counts the tokens in [start, end), which may wrap. Equal bounds mean the whole ring. */
export function distanceBetween(start: Token, end: Token): number {
  const distance = end - start;
  return distance > 0 ? distance : distance + RING_SIZE;
}

/**
 * Returns the bytes between the first `{` and the next `}`, if there are any, as Redis Cluster
 * does. `{user:1}:name` has a hash tag; `{}x`, `a}{b` and `{{` do not.
 */
export function hashTagOf(key: Uint8Array): Uint8Array | undefined {
  const open = key.indexOf(OPEN_BRACE);
  if (open < 0) return undefined;
  const close = key.indexOf(CLOSE_BRACE, open + 1);
  return close > open + 1 ? key.subarray(open + 1, close) : undefined;
}

/** Whether `hashTagOf` finds a tag. It allocates nothing. */
export function hasHashTag(key: Uint8Array): boolean {
  const open = key.indexOf(OPEN_BRACE);
  return open >= 0 && key.indexOf(CLOSE_BRACE, open + 1) > open + 1;
}
