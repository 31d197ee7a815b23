import { DATA_KEY_HEADER } from '../core/version/data-key.js';
import { valueBytesOf, type DecodedHead } from '../core/version/record-codec.js';
import type { KeyBounds } from '../env/storage.js';
import { KEY_COUNTS, TOMBSTONE_COUNTS } from './system-keys.js';

/** A kind of record that `KeyCounts` counts. */
export interface Counted<Field extends string> {
  /** The system keys that store the counts. */
  readonly range: KeyBounds;
  /** The numbers of a tally, in their stored order. */
  readonly fields: readonly ['keys', ...Field[]];
  includes(record: DecodedHead): boolean;
  /** Returns what a record adds to a number of its namespace's tally. */
  amountOf(field: 'keys' | Field, dataKey: Uint8Array, record: DecodedHead): number;
}

/** Live keys, and the bytes of those keys and their values. An unreadable record has an empty value. */
export const LIVE_KEYS: Counted<'bytes'> = {
  range: KEY_COUNTS,
  fields: ['keys', 'bytes'],
  includes: (record) => typeof record === 'string' || !record.tombstone,
  amountOf: (field, dataKey, record) => {
    if (field === 'keys') return 1;
    const valueBytes = typeof record === 'string' ? 0 : valueBytesOf(record);
    return dataKey.length - DATA_KEY_HEADER + valueBytes;
  },
};

/** The fixed parts of a tombstone's entries in the log (16), the index (17) and the tombstone index (8). */
const ENTRY_BYTES = 41;

/**
 * Tombstones, how many of them an expiry left, and their space on disk. The log and the index each
 * hold the key and the record, and the tombstone index holds the key again.
 */
export const TOMBSTONES: Counted<'expired' | 'bytes'> = {
  range: TOMBSTONE_COUNTS,
  fields: ['keys', 'expired', 'bytes'],
  includes: (record) => typeof record === 'object' && record.tombstone,
  amountOf: (field, dataKey, record) => {
    if (field === 'keys' || typeof record === 'string') return 1;
    if (field === 'expired') return record.expiresAtMs === undefined ? 0 : 1;
    return 3 * dataKey.length + 2 * record.encodedBytes + ENTRY_BYTES;
  },
};
