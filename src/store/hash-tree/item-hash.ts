import { LIMITS } from '../../core/limits.js';
import { isSetRecord } from '../../core/version/record-codec.js';
import type { RecordHead } from '../../core/version/record.js';
import { writeU32be } from '../../stdx/bytes.js';
import { hash64, type Hash64 } from '../../stdx/hash64.js';

/**
 * The hash key is constant because all replicas must always hash alike, even before they meet. It
 * only separates these hashes from other uses of the function. It is not secret: the tree detects
 * accidents, not forgery.
 */
const KEY: Hash64 = { hi: 0x6b762d67, lo: 0x72696431 };

/** A separate key for unreadable records, so that they never hash like an intact one. */
const UNREADABLE_KEY: Hash64 = { hi: 0x6b762d72, lo: 0x6f747465 };

const VERSION_AT = 2;
const VERSION_BYTES = 16;
const EXPIRY_BYTES = 6;
/** Bytes before the data key: kind, version, and either the expiry or the checksum. */
const HEADER = 1 + VERSION_BYTES + EXPIRY_BYTES;
const PLAIN = 0;
const EXPIRING = 1;

// Hashing is synchronous, so all calls share one buffer and allocate only the result.
const buffer = new Uint8Array(HEADER + 9 + LIMITS.keyBytes);

/**
 * Returns a record's 64-bit contribution to its leaf, hashed from its data key, version and
 * checksum. An expiring record uses its expiry instead of the checksum, so sweeping its value does
 * not change the leaf.
 */
export function itemHash(dataKey: Uint8Array, record: RecordHead): Hash64 {
  const { header, expiresAtMs, checksum } = record;
  const input =
    dataKey.length + HEADER <= buffer.length ? buffer : new Uint8Array(HEADER + dataKey.length);
  // Different sibling sets can share both version and expiry.
  const expiring = expiresAtMs !== undefined && !isSetRecord(record);
  input[0] = expiring ? EXPIRING : PLAIN;
  // In this record format the expiry follows the version (docs/internals/storage-format.md).
  const copied = expiring ? VERSION_BYTES + EXPIRY_BYTES : VERSION_BYTES;
  for (let i = 0; i < copied; i++) input[1 + i] = header[VERSION_AT + i] ?? 0;
  if (!expiring) {
    writeU32be(input, 1 + VERSION_BYTES, checksum);
    input[HEADER - 2] = 0;
    input[HEADER - 1] = 0;
  }
  // Keys are short, so a loop is faster: `set` and `subarray` cost as much as the hash.
  for (let i = 0; i < dataKey.length; i++) input[HEADER + i] = dataKey[i] ?? 0;
  return hash64(input, KEY, HEADER + dataKey.length);
}

/**
 * Returns an unreadable record's contribution to its leaf, hashed from the stored bytes. It makes
 * the leaf differ from every other replica's until the record is healed. Without it, this replica
 * would match one that never had the record, and repair would miss it.
 */
export function unreadableHash(stored: Uint8Array): Hash64 {
  return hash64(stored, UNREADABLE_KEY);
}
