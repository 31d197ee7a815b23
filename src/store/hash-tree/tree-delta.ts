import { readU32be, writeU32be } from '../../stdx/bytes.js';
import type { Hash64 } from '../../stdx/hash64.js';
import { transientBytes } from '../../stdx/transient-bytes.js';

/** A batch's change to one leaf. */
export interface LeafDelta {
  readonly namespace: number;
  readonly leaf: number;
  readonly hash: Hash64;
}

interface Sum extends LeafDelta {
  readonly hash: { hi: number; lo: number };
}

const GROUP_HEADER = 8;
const LEAF_BYTES = 12;

/** A batch's changes to the hash tree, as one XOR difference per changed leaf. */
export class TreeDelta {
  readonly #namespaces = new Map<number, Map<number, Sum>>();
  /** Caches the last lookup, because most batches touch one namespace. */
  #latest: { readonly namespace: number; readonly sums: Map<number, Sum> } | undefined;

  add(namespace: number, leaf: number, hash: Hash64): void {
    // The old and new records have the same hash, as in a sweep.
    if (hash.hi === 0 && hash.lo === 0) return;
    const sums = this.#sumsOf(namespace);
    const held = sums.get(leaf);
    if (held === undefined) {
      sums.set(leaf, { namespace, leaf, hash: { hi: hash.hi, lo: hash.lo } });
      return;
    }
    held.hash.hi = (held.hash.hi ^ hash.hi) >>> 0;
    held.hash.lo = (held.hash.lo ^ hash.lo) >>> 0;
    // The changes cancelled out.
    if (held.hash.hi === 0 && held.hash.lo === 0) sums.delete(leaf);
  }

  /** Returns the changed leaves. */
  leaves(): LeafDelta[] {
    const all: LeafDelta[] = [];
    for (const sums of this.#namespaces.values()) for (const sum of sums.values()) all.push(sum);
    return all;
  }

  #sumsOf(namespace: number): Map<number, Sum> {
    if (this.#latest?.namespace === namespace) return this.#latest.sums;
    const sums = this.#namespaces.getOrInsertComputed(namespace, () => new Map<number, Sum>());
    this.#latest = { namespace, sums };
    return sums;
  }
}

/**
 * Encodes a delta. Each run of leaves in one namespace is `namespace u32be | count u32be`, followed
 * by `count` times `leaf u32be | hash u64be`.
 */
export function encodeDelta(deltas: readonly LeafDelta[]): Uint8Array {
  const bytes = transientBytes(groupsIn(deltas) * GROUP_HEADER + deltas.length * LEAF_BYTES);
  let at = 0;
  let headerAt = 0;
  let namespace: number | undefined;
  for (const delta of deltas) {
    if (delta.namespace !== namespace) {
      namespace = delta.namespace;
      headerAt = at;
      writeU32be(bytes, at, namespace);
      at += GROUP_HEADER;
    }
    writeU32be(bytes, at, delta.leaf);
    writeU32be(bytes, at + 4, delta.hash.hi);
    writeU32be(bytes, at + 8, delta.hash.lo);
    at += LEAF_BYTES;
    writeU32be(bytes, headerAt + 4, (at - headerAt - GROUP_HEADER) / LEAF_BYTES);
  }
  return bytes;
}

function groupsIn(deltas: readonly LeafDelta[]): number {
  let groups = 0;
  let namespace: number | undefined;
  for (const delta of deltas) {
    if (delta.namespace !== namespace) groups += 1;
    namespace = delta.namespace;
  }
  return groups;
}

/** Reverses `encodeDelta`, preserving order. Returns undefined if the bytes are malformed. */
export function decodeDelta(bytes: Uint8Array): readonly LeafDelta[] | undefined {
  const deltas: LeafDelta[] = [];
  let at = 0;
  while (at < bytes.length) {
    if (at + GROUP_HEADER > bytes.length) return undefined;
    const namespace = readU32be(bytes, at);
    const count = readU32be(bytes, at + 4);
    at += GROUP_HEADER;
    if (at + count * LEAF_BYTES > bytes.length) return undefined;
    for (const end = at + count * LEAF_BYTES; at < end; at += LEAF_BYTES) {
      const hash = { hi: readU32be(bytes, at + 4), lo: readU32be(bytes, at + 8) };
      deltas.push({ namespace, leaf: readU32be(bytes, at), hash });
    }
  }
  return deltas;
}
