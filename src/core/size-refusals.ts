import { formatSize } from '../stdx/size.js';
import { KvError } from './errors.js';
import { LIMITS } from './limits.js';

/** Returns the error for a key of invalid length, otherwise undefined. */
export function keyRefusal({ length }: Uint8Array): KvError | undefined {
  if (length > 0 && length <= LIMITS.keyBytes) return undefined;
  const found = length === 0 ? 'this one is empty' : `this one has ${length}`;
  return new KvError('KV_KEY_INVALID', `a key must have 1 to ${LIMITS.keyBytes} bytes; ${found}`);
}

/**
 * Returns the error for a value larger than `maxBytes` or the hard limit of 16 MiB, otherwise
 * undefined.
 */
export function valueRefusal(
  { length }: Uint8Array,
  maxBytes: number = LIMITS.valueBytesHard,
): KvError | undefined {
  const bound = Math.min(maxBytes, LIMITS.valueBytesHard);
  if (length <= bound) return undefined;
  return new KvError(
    'KV_VALUE_TOO_LARGE',
    `a value can have at most ${formatSize(bound)} (${bound} bytes); this one has ${length} bytes`,
  );
}
