import { HINT_KEYS } from '../../core/hints/hint.js';
import { STATE_KEYS, STATE_PREFIX } from '../../core/serial/state-format.js';
import { DATA_KEYS, DATA_PREFIX } from '../../core/version/data-key.js';
import { readU32be } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';
import { SYSTEM_KEYS } from '../system-keys.js';

/** The keys whose values are in the log. */
export const RECORD_RANGES = [HINT_KEYS, DATA_KEYS, STATE_KEYS] as const;

const HINT_PREFIX = HINT_KEYS.gte[0];
const SYSTEM_PREFIX = SYSTEM_KEYS.gte[0];

/** Whether the key's value is stored in the log, as for records, hints and Paxos state. */
export function isRecordKey(key: Uint8Array): boolean {
  return key[0] === DATA_PREFIX || key[0] === HINT_PREFIX || key[0] === STATE_PREFIX;
}

/** Whether a removed value must stay removed when the index is rebuilt. */
export function keepsRemoval(key: Uint8Array): boolean {
  return key[0] === DATA_PREFIX || key[0] === STATE_PREFIX;
}

/** Whether the key belongs to a record. */
export function isDataKey(key: Uint8Array): boolean {
  return key[0] === DATA_PREFIX;
}

/** Whether the key holds the store's own state. */
export function isSystemKey(key: Uint8Array): boolean {
  return key[0] === SYSTEM_PREFIX;
}

const CHECKSUM = 4;

/** Whether a record or hint is intact. Both end with a checksum over the key and the value. */
export function isWholeValue(key: Uint8Array, value: Uint8Array, length: number): boolean {
  if (value.length < length || length < CHECKSUM) return false;
  return readU32be(value, length - CHECKSUM) === crc32c(value, crc32c(key), length - CHECKSUM);
}
