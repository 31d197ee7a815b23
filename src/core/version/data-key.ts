import { assert } from '../../stdx/assert.js';
import { readU32be, writeU32be } from '../../stdx/bytes.js';
import { ownBytes } from '../../stdx/transient-bytes.js';

/** First byte of every data key: `d`. */
export const DATA_PREFIX = 0x64;

/** The store range that covers all data keys. */
export const DATA_KEYS = {
  gte: Uint8Array.of(DATA_PREFIX),
  lt: Uint8Array.of(DATA_PREFIX + 1),
} as const;
/** Bytes before the user's key: prefix, namespace, token. */
export const DATA_KEY_HEADER = 9;

/** The parts of a data key. */
export interface DataKey {
  readonly namespace: number;
  readonly token: number;
  readonly key: Uint8Array;
}

/**
 * Encodes a record's storage key as `d | namespace u32be | token u32be | key`, so that a token
 * range is one scan.
 */
export function encodeDataKey(parts: DataKey, allocate = ownBytes): Uint8Array {
  const bytes = allocate(DATA_KEY_HEADER + parts.key.length);
  bytes[0] = DATA_PREFIX;
  writeU32be(bytes, 1, parts.namespace);
  writeU32be(bytes, 5, parts.token);
  bytes.set(parts.key, DATA_KEY_HEADER);
  return bytes;
}

/** Far above any key of a client, and within the 16 bits that the log has for a derived key. */
const STORABLE_BYTES = 32 * 1024;

/** Whether bytes from a peer are a data key that a store can hold. */
export function isStorableKey(bytes: Uint8Array): boolean {
  const { length } = bytes;
  return bytes[0] === DATA_PREFIX && length >= DATA_KEY_HEADER && length <= STORABLE_BYTES;
}

/** Decodes a data key; `key` is a view of `bytes`. Passing any other kind of key is a bug. */
export function decodeDataKey(bytes: Uint8Array): DataKey {
  assert(bytes.length >= DATA_KEY_HEADER && bytes[0] === DATA_PREFIX, 'not a data key');
  return {
    namespace: readU32be(bytes, 1),
    token: readU32be(bytes, 5),
    key: bytes.subarray(DATA_KEY_HEADER),
  };
}

/** Reads only the namespace of a data key. */
export function namespaceOfData(bytes: Uint8Array): number {
  return readU32be(bytes, 1);
}

/** Reads only the token of a data key. */
export function tokenOfData(bytes: Uint8Array): number {
  return readU32be(bytes, 5);
}
