import { RECORD_HEAD } from '../../../core/version/record-codec.js';
import { readU32be, writeU32be } from '../../../stdx/bytes.js';
import { crc32c } from '../../../stdx/crc32c.js';

/** Where the bytes of a value lie in the log. */
export interface Place {
  readonly segment: number;
  readonly position: number;
  readonly length: number;
  /** What the index keeps of a large value: its first bytes and its checksum. A small one is there as a whole. */
  readonly head: Uint8Array | undefined;
}

export function isSamePlace(a: Place, b: Place): boolean {
  return a.segment === b.segment && a.position === b.position;
}

/** What the index says of a value. */
export interface IndexEntry {
  readonly place: Place;
  /** The value, when it is small. */
  readonly value: Uint8Array | undefined;
}

/** Values of a store from before the log begin with a smaller byte: records with 1, hints with at most 8. */
const FIRST_TAG = 0x80;
const INLINE = 0x81;
const HEAD = 0x82;

/** `tag | segment u32be | position u32be | length u32be | crc32c u32be`, and the value or its head. */
const FIXED = 13;
const ENTRY = FIXED + 4;

/** Bytes of a head. */
export const HEAD_BYTES = RECORD_HEAD.start + RECORD_HEAD.end;

/** Smaller values are in the index as well, so that they are read from one place. */
export const INLINE_BYTES = 2048;

/** The entry of a value, of which only the length counts when it is large. */
export function encodeIndexEntry(key: Uint8Array, value: Uint8Array, place: Place): Uint8Array {
  const content = place.head ?? value;
  const entry = new Uint8Array(ENTRY + content.length);
  entry[0] = place.head === undefined ? INLINE : HEAD;
  writeU32be(entry, 1, place.segment);
  writeU32be(entry, 5, place.position);
  writeU32be(entry, 9, place.length);
  entry.set(content, ENTRY);
  writeU32be(entry, FIXED, checksumOf(key, entry));
  return entry;
}

/** What the index keeps of a large value. */
export function headOf(value: Uint8Array): Uint8Array {
  const head = new Uint8Array(HEAD_BYTES);
  head.set(value.subarray(0, RECORD_HEAD.start));
  head.set(value.subarray(value.length - RECORD_HEAD.end), RECORD_HEAD.start);
  return head;
}

/** Whether this is the value itself, from before the log, and not an entry. */
export function isPlainValue(stored: Uint8Array): boolean {
  return stored.length === 0 || stored[0]! < FIRST_TAG;
}

/** What an entry says, or undefined when its bytes are not those that were written. The bytes of a small value have a checksum of their own. */
export function decodeIndexEntry(key: Uint8Array, entry: Uint8Array): IndexEntry | undefined {
  const isInline = entry[0] === INLINE;
  if (entry.length < ENTRY || (!isInline && entry[0] !== HEAD)) return undefined;
  if (readU32be(entry, FIXED) !== checksumOf(key, entry)) return undefined;
  const content = entry.subarray(ENTRY);
  const place = {
    segment: readU32be(entry, 1),
    position: readU32be(entry, 5),
    length: readU32be(entry, 9),
    head: isInline ? undefined : content,
  };
  return { place, value: isInline ? content : undefined };
}

/** Covers the place; and the key and the head, where they are not covered by the checksum of the value. */
function checksumOf(key: Uint8Array, entry: Uint8Array): number {
  if (entry[0] === INLINE) return crc32c(entry, 0, FIXED);
  return crc32c(entry.subarray(ENTRY), crc32c(entry, crc32c(key), FIXED));
}
