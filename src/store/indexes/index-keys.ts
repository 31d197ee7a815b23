import { namespaceOfData, DATA_KEY_HEADER, DATA_PREFIX } from '../../core/version/data-key.js';
import type { Stamp } from '../../core/version/version.js';
import {
  concatBytes,
  copyBytes,
  readU16be,
  readU48be,
  writeU16be,
  writeU32be,
  writeU48be,
} from '../../stdx/bytes.js';
import { decodeKindId, encodeKindId, type TombstoneKind } from '../tombstone-kinds.js';

/** Key prefixes of the expiry index and the tombstone index. */
const EXPIRY_PREFIX = 0x78;
const TOMBSTONE_PREFIX = 0x74;

/** The key range of the tombstone index. */
export const TOMBSTONE_ENTRIES = {
  gte: Uint8Array.of(TOMBSTONE_PREFIX),
  lt: Uint8Array.of(TOMBSTONE_PREFIX + 1),
} as const;

/** The key range of the expiry index. */
export const EXPIRY_ENTRIES = {
  gte: Uint8Array.of(EXPIRY_PREFIX),
  lt: Uint8Array.of(EXPIRY_PREFIX + 1),
} as const;

const EXPIRY_HEADER = 7;
const STAMP = 8;

/** A decoded expiry index entry. */
export interface ExpiryEntry {
  readonly expiresAtMs: number;
  readonly dataKey: Uint8Array;
}

/** Encodes `x | expiry u48be | data key`, so that entries sort by expiry. */
export function expiryKey({ expiresAtMs, dataKey }: ExpiryEntry): Uint8Array {
  return concatBytes(expiryBound(expiresAtMs), dataKey);
}

/** Returns the bound between entries that expire before `expiresAtMs` and all others. */
export function expiryBound(expiresAtMs: number): Uint8Array {
  const bound = new Uint8Array(EXPIRY_HEADER);
  bound[0] = EXPIRY_PREFIX;
  writeU48be(bound, 1, expiresAtMs);
  return bound;
}

/** Decodes an expiry index key. Returns undefined if it is malformed. */
export function readExpiryKey(key: Uint8Array): ExpiryEntry | undefined {
  const dataKey = key.subarray(EXPIRY_HEADER);
  if (key[0] !== EXPIRY_PREFIX || !isDataKey(dataKey)) return undefined;
  return { expiresAtMs: readU48be(key, 1), dataKey };
}

/** Encodes `t | data key after its first byte`, so that a token range is one scan for each kind. */
export function tombstoneKey(dataKey: Uint8Array, kind: TombstoneKind = 'deleted'): Uint8Array {
  const key = withPrefix(dataKey, TOMBSTONE_PREFIX);
  writeU32be(key, 1, encodeKindId(namespaceOfData(dataKey), kind));
  return key;
}

/** Returns the data key of a tombstone index entry, or undefined if the key is malformed. */
export function readTombstoneKey(key: Uint8Array): Uint8Array | undefined {
  const dataKey = withPrefix(key, DATA_PREFIX);
  if (key[0] !== TOMBSTONE_PREFIX || !isDataKey(dataKey)) return undefined;
  writeU32be(dataKey, 1, decodeKindId(namespaceOfData(dataKey)).namespace);
  return dataKey;
}

/** Encodes the value of a tombstone index entry: `ms u48be | logical u16be`. */
export function stampValue({ ms, logical }: Stamp): Uint8Array {
  const value = new Uint8Array(STAMP);
  writeU48be(value, 0, ms);
  writeU16be(value, 6, logical);
  return value;
}

/** Decodes the timestamp in a tombstone index entry. Returns undefined if it is malformed. */
export function readStampValue(value: Uint8Array): Stamp | undefined {
  if (value.length !== STAMP) return undefined;
  return { ms: readU48be(value, 0), logical: readU16be(value, 6) };
}

function withPrefix(key: Uint8Array, prefix: number): Uint8Array {
  const changed = copyBytes(key);
  if (changed.length > 0) changed[0] = prefix;
  return changed;
}

function isDataKey(key: Uint8Array): boolean {
  return key.length > DATA_KEY_HEADER && key[0] === DATA_PREFIX;
}
