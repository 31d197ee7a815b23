import { DATA_KEYS, DATA_PREFIX } from '../../../core/version/data-key.js';
import { readU32be } from '../../../stdx/bytes.js';
import { crc32c } from '../../../stdx/crc32c.js';
import { HINT_KEYS } from '../../hints/hint.js';
import { SYSTEM_KEYS } from '../system-keys.js';

/** The keys whose values are in the log. */
export const RECORD_RANGES = [HINT_KEYS, DATA_KEYS] as const;

const HINT_PREFIX = HINT_KEYS.gte[0];
const SYSTEM_PREFIX = SYSTEM_KEYS.gte[0];

/** Whether the values of a key lie in the log: those of records and hints. */
export function isRecordKey(key: Uint8Array): boolean {
  return key[0] === DATA_PREFIX || key[0] === HINT_PREFIX;
}

/** Whether the key is one of a record. */
export function isDataKey(key: Uint8Array): boolean {
  return key[0] === DATA_PREFIX;
}

/** Whether the store keeps under this key what it knows of itself. */
export function isSystemKey(key: Uint8Array): boolean {
  return key[0] === SYSTEM_PREFIX;
}

const CHECKSUM = 4;

/** Whether a value is the one that was written under its key: records and hints end with a checksum over both. */
export function isWholeValue(key: Uint8Array, value: Uint8Array, length: number): boolean {
  if (value.length < length || length < CHECKSUM) return false;
  const summed = value.subarray(0, length - CHECKSUM);
  return readU32be(value, length - CHECKSUM) === crc32c(summed, crc32c(key));
}
