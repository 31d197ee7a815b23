import { compareBytes, equalBytes } from '../../stdx/bytes.js';
import type { Hash64 } from '../../stdx/hash64.js';
import { DATA_KEY_HEADER } from '../version/data-key.js';
import { NO_RECORDS, sameHash, xorOf } from './leaf-hashes.js';

/**
 * Consecutive records of a large slot, from `start` to the start of the next span. The hashes of a
 * slot's spans XOR to its leaf.
 */
export interface Span {
  /** A prefix of a data key, at least as long as the key's header. */
  readonly start: Uint8Array;
  readonly records: number;
  readonly hash: Hash64;
}

/** The data keys in [gte, lt). */
export interface KeyBounds {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
}

/** A record's data key and its contribution to the hash tree. */
export interface HashedKey {
  readonly key: Uint8Array;
  readonly hash: Hash64;
}

/**
 * Cuts sorted records into spans of at most `maxRecords`, the first of which begins at `start`.
 *
 * Each cut is at the shallowest branch of the keys' binary trie that is within reach. Replicas with
 * similar records therefore choose mostly the same cuts, in whatever order their records arrived.
 */
export function cutSpans(
  start: Uint8Array,
  records: readonly HashedKey[],
  maxRecords: number,
): readonly Span[] {
  const depths = records.map(({ key }, at) => branchDepth(records[at - 1]?.key ?? key, key));
  const spans: Span[] = [];
  let from = 0;
  let bound = start;
  while (records.length - from > maxRecords) {
    let cut = from + 1;
    for (let at = cut + 1; at <= from + maxRecords; at++) if (depths[at]! < depths[cut]!) cut = at;
    spans.push(spanOf(bound, records.slice(from, cut)));
    [from, bound] = [cut, boundAt(records[cut]!.key, depths[cut]!)];
  }
  return [...spans, spanOf(bound, records.slice(from))];
}

function spanOf(start: Uint8Array, records: readonly HashedKey[]): Span {
  const hash = records.reduce((sum, record) => xorOf(sum, record.hash), NO_RECORDS);
  return { start, records: records.length, hash };
}

/** A byte is nine levels of the trie: whether the key continues, then its eight bits. */
const BYTE_LEVELS = 9;

/** Returns the trie level at which a key branches off from a lower one. */
function branchDepth(lower: Uint8Array, key: Uint8Array): number {
  let at = 0;
  while (at < lower.length && lower[at] === key[at]) at += 1;
  const level = at === lower.length ? 0 : Math.clz32(lower[at]! ^ key[at]!) - 23;
  return at * BYTE_LEVELS + level;
}

/** Returns the lowest bound that shares a key's path down to the level `depth`. */
function boundAt(key: Uint8Array, depth: number): Uint8Array {
  const at = Math.floor(depth / BYTE_LEVELS);
  const bound = new Uint8Array(Math.max(DATA_KEY_HEADER, at + 1));
  bound.set(key.subarray(0, at));
  bound[at] = key[at]! & (0xff00 >> (depth % BYTE_LEVELS));
  return bound;
}

/** Returns the trie level at which a span's start was cut. */
export function depthOfBound(bound: Uint8Array): number {
  const at =
    bound.length > DATA_KEY_HEADER ? bound.length - 1 : bound.findLastIndex((byte) => byte !== 0);
  const byte = bound[at]!;
  return at * BYTE_LEVELS + (byte === 0 ? 0 : Math.clz32(byte & -byte) - 23);
}

/**
 * Returns the key ranges in which replicas differ, in order. Each list covers the same slot, which
 * ends at `end`. The replicas are compared between the starts that all of them have, so the result
 * is right however they cut the slot.
 */
export function differingRanges(
  replicas: readonly (readonly Span[])[],
  end: Uint8Array,
): readonly KeyBounds[] {
  const cursors = replicas.map((spans) => ({ spans, next: 0, sum: NO_RECORDS }));
  const startOf = ({ spans, next }: (typeof cursors)[number]): Uint8Array =>
    spans[next]?.start ?? end;
  const ranges: KeyBounds[] = [];
  for (let gte = startOf(cursors[0]!); !equalBytes(gte, end);) {
    let lt = gte;
    do {
      const lowest = cursors.reduce((a, b) => (compareBytes(startOf(b), startOf(a)) < 0 ? b : a));
      lowest.sum = xorOf(lowest.sum, lowest.spans[lowest.next++]!.hash);
      lt = startOf(lowest);
    } while (!cursors.every((cursor) => equalBytes(startOf(cursor), lt)));
    if (!cursors.every(({ sum }) => sameHash(sum, cursors[0]!.sum))) ranges.push({ gte, lt });
    for (const cursor of cursors) cursor.sum = NO_RECORDS;
    gte = lt;
  }
  return ranges;
}
