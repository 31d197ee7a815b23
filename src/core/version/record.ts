import type { Version } from './version.js';

/** The content of a write: a value or a deletion, at a version. */
export interface RecordContent {
  readonly version: Version;
  /** True for a deletion; its value is empty. */
  readonly tombstone: boolean;
  /** The time, in ms since 1970, from which the record counts as a tombstone. */
  readonly expiresAtMs?: number | undefined;
  readonly value: Uint8Array;
}

/** The fields that identify a record, without its value. */
export interface RecordHead extends Omit<RecordContent, 'value'> {
  /** The CRC-32C at the end of the record, over data key and record. */
  readonly checksum: number;
  /** Length of the whole record. */
  readonly encodedBytes: number;
  /** Starts with the encoded bytes that precede the value. */
  readonly header: Uint8Array;
}

/** A record whose checksum was verified against its data key. */
export interface StoredRecord extends RecordHead {
  /** A view into `encoded`. */
  readonly value: Uint8Array;
  /** The whole record: the same bytes on disk and on the wire. */
  readonly encoded: Uint8Array;
}
