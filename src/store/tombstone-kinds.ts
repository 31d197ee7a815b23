/** Deletes and expired values have their own cut-offs, and their own parts of the tombstone index. */
export const TOMBSTONE_KINDS = ['deleted', 'expired'] as const;

export type TombstoneKind = (typeof TOMBSTONE_KINDS)[number];

/** No namespace has an id from here on, because an id is an epoch. */
const EXPIRED_IDS = 2 ** 31;

/** Encodes a namespace and a kind as the 32 bits that a key has for them. */
export function encodeKindId(namespace: number, kind: TombstoneKind): number {
  return kind === 'expired' ? namespace + EXPIRED_IDS : namespace;
}

/** Reverses `encodeKindId`. */
export function decodeKindId(id: number): {
  readonly namespace: number;
  readonly kind: TombstoneKind;
} {
  return { namespace: id % EXPIRED_IDS, kind: id < EXPIRED_IDS ? 'deleted' : 'expired' };
}
