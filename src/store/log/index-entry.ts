import { expiryOfRecord, RECORD_HEAD, versionOfRecord } from '../../core/version/record-codec.js';
import type { Place } from '../../env/storage.js';
import { concatBytes, readU32be, writeU32be } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';
import { transientBytes } from '../../stdx/transient-bytes.js';
import { isDataKey } from './record-keys.js';

export type { Place };

/** The length of the value as it was written. */
export function plainLength({ length, savedBytes }: Place): number {
  return length + savedBytes;
}

export function isSamePlace(a: Place, b: Place): boolean {
  return a.segment === b.segment && a.position === b.position;
}

/** A decoded index entry. */
export interface IndexEntry {
  readonly place: Place;
  /** The value, when it is small. */
  readonly value: Uint8Array | undefined;
}

/** Format 1 values start with a lower byte: 1 for records, at most 8 for hints. */
const FIRST_TAG = 0x80;
const INLINE = 0x81;
const HEAD = 0x82;
/** Like `HEAD`, followed by `saved bytes u32be`. */
const COMPRESSED = 0x83;

/**
 * `tag | segment u32be | position u32be | length u32be | crc32c u32be`, followed by the value or
 * its head.
 */
const FIXED = 13;
const ENTRY = FIXED + 4;

export const HEAD_BYTES = RECORD_HEAD.start + RECORD_HEAD.end;

/** Most values below this size are also stored in the index, so reading them takes one lookup. */
export const INLINE_BYTES = 512;

/** The index would write and compact its copy of such a record only to replace it soon after. */
const SHORT_LIVED = { minBytes: 128, maxLifetimeMs: 3_600_000 };

/** Whether the index gets a copy of a value, or only its head. Readers accept either at any size. */
export function isCopiedToIndex(key: Uint8Array, value: Uint8Array): boolean {
  if (value.length >= INLINE_BYTES) return false;
  if (value.length < SHORT_LIVED.minBytes || !isDataKey(key)) return true;
  const expiresAtMs = expiryOfRecord(value);
  if (expiresAtMs === undefined) return true;
  return expiresAtMs - versionOfRecord(value).ms > SHORT_LIVED.maxLifetimeMs;
}

/** Encodes an index entry. For a large value, it uses `place.head` and ignores `value`. */
export function encodeIndexEntry(key: Uint8Array, value: Uint8Array, place: Place): Uint8Array {
  let content = place.head ?? value;
  if (place.savedBytes > 0) {
    content = concatBytes(content, new Uint8Array(4));
    writeU32be(content, HEAD_BYTES, place.savedBytes);
  }
  const entry = transientBytes(ENTRY + content.length);
  entry[0] = place.head === undefined ? INLINE : place.savedBytes > 0 ? COMPRESSED : HEAD;
  writeU32be(entry, 1, place.segment);
  writeU32be(entry, 5, place.position);
  writeU32be(entry, 9, place.length);
  entry.set(content, ENTRY);
  writeU32be(entry, FIXED, checksumOf(key, entry, content));
  return entry;
}

/** The bytes of a key and its entry in the index, if its size alone decides what the entry holds. */
export function indexBytesOf(key: Uint8Array, { length }: Place): number {
  return key.length + ENTRY + (length < INLINE_BYTES ? length : HEAD_BYTES);
}

/** Returns the part of a large value that the index stores. */
export function headOf(value: Uint8Array): Uint8Array {
  const head = transientBytes(HEAD_BYTES);
  const skipped = value.length - HEAD_BYTES;
  for (let i = 0; i < HEAD_BYTES; i++) head[i] = value[i < RECORD_HEAD.start ? i : skipped + i]!;
  return head;
}

/** Whether an index entry holds its value. */
function isInline(entry: Uint8Array): boolean {
  return entry[0] === INLINE;
}

/** Reads the uncompressed length of an entry's value, without verifying the entry. */
export function describedLength(entry: Uint8Array): number {
  if (entry.length < ENTRY) return 0;
  return readU32be(entry, 9) + (entry[0] === COMPRESSED ? readU32be(entry, entry.length - 4) : 0);
}

/** Whether the stored bytes are a format 1 value rather than an index entry. */
export function isPlainValue(stored: Uint8Array): boolean {
  return stored.length === 0 || stored[0]! < FIRST_TAG;
}

/**
 * Decodes an index entry, or returns undefined if it is damaged. A small value has its own
 * checksum, which is not verified here.
 */
export function decodeIndexEntry(key: Uint8Array, entry: Uint8Array): IndexEntry | undefined {
  const hasValue = isInline(entry);
  const isCompressed = entry[0] === COMPRESSED;
  if (entry.length < ENTRY || (!hasValue && !isCompressed && entry[0] !== HEAD)) return undefined;
  const content = entry.subarray(ENTRY);
  if (readU32be(entry, FIXED) !== checksumOf(key, entry, content)) return undefined;
  const place = {
    segment: readU32be(entry, 1),
    position: readU32be(entry, 5),
    length: readU32be(entry, 9),
    savedBytes: isCompressed ? readU32be(content, HEAD_BYTES) : 0,
    head: hasValue ? undefined : isCompressed ? content.subarray(0, HEAD_BYTES) : content,
  };
  return { place, value: hasValue ? content : undefined };
}

/**
 * Checksums the location and, for a large value, the key and head. A small value's own checksum
 * covers its key.
 */
function checksumOf(key: Uint8Array, entry: Uint8Array, content: Uint8Array): number {
  if (entry[0] === INLINE) return crc32c(entry, 0, FIXED);
  return crc32c(content, crc32c(entry, crc32c(key), FIXED));
}
