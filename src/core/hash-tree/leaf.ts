import { SLOT_COUNT, slotOf, type Token } from '../ring/token.js';

/**
 * Leaves per namespace: one per ring slot, so that every vnode range consists of whole leaves. A
 * finer hash tree could use a multiple of this; every leaf index has room for 2^28.
 */
export const LEAF_COUNT = SLOT_COUNT;

/** Leaves per stored page: 4 KiB of hashes, the size of one disk read. */
export const PAGE_LEAVES = 512;

/** Pages per namespace. */
export const PAGE_COUNT = LEAF_COUNT / PAGE_LEAVES;

/** Returns the leaf that covers a token. */
export function leafOf(token: Token): number {
  return slotOf(token);
}
