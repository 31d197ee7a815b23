import { readU32le } from './file-check.js';

/** A key with its `bloomHash`. */
export interface BloomKey {
  readonly key: Uint8Array;
  readonly hash: number;
}

/** The hash that LevelDB's Bloom filters use (see its util/hash.cc). */
export function bloomHash(key: Uint8Array): number {
  const factor = 0xc6a4a793;
  let hash = 0xbc9f1d34 ^ Math.imul(key.length, factor);
  let at = 0;
  for (; at + 4 <= key.length; at += 4) {
    hash = Math.imul((hash + readU32le(key, at)) | 0, factor);
    hash ^= hash >>> 16;
  }
  if (at === key.length) return hash;
  for (let shift = 0; at < key.length; at++, shift += 8) hash = (hash + (key[at]! << shift)) | 0;
  hash = Math.imul(hash, factor);
  return hash ^ (hash >>> 24);
}

/** LevelDB reserves higher probe counts for other encodings. */
const MAX_PROBES = 30;

/**
 * Whether the data block at an offset may hold a key, according to the table's filter block (see
 * LevelDB's table/filter_block.cc and util/bloom.cc). A filter that it cannot parse excludes nothing.
 */
export function mayContain(filters: Uint8Array, blockOffset: number, hash: number): boolean {
  const end = filters.length - 5;
  if (end < 0) return true;
  const listAt = readU32le(filters, end);
  const entryAt = listAt + 4 * (blockOffset >>> filters[end + 4]!);
  if (entryAt + 4 > end) return true;
  const start = readU32le(filters, entryAt);
  const probesAt = readU32le(filters, entryAt + 4) - 1;
  if (probesAt <= start || probesAt >= listAt || filters[probesAt]! > MAX_PROBES) return true;
  const bits = 8 * (probesAt - start);
  const step = (hash >>> 17) | (hash << 15);
  for (let probes = filters[probesAt]!, probe = hash; probes > 0; probes--) {
    const bit = (probe >>> 0) % bits;
    if ((filters[start + (bit >>> 3)]! & (1 << (bit & 7))) === 0) return false;
    probe = (probe + step) | 0;
  }
  return true;
}
