import { formatSize } from '../stdx/size.js';
import { KvError } from './errors.js';
import { LIMITS } from './limits.js';

/** Why a key is refused; undefined when its length is allowed. */
export function keyRefusal({ length }: Uint8Array): KvError | undefined {
  if (length > 0 && length <= LIMITS.keyBytes) return undefined;
  const found = length === 0 ? 'it is empty' : `this one has ${length}`;
  return new KvError('KV_KEY_INVALID', `a key has 1 to ${LIMITS.keyBytes} bytes, ${found}`);
}

/** Why a value is refused where `mostBytes` are allowed; no cluster allows more than 16 MiB. */
export function valueRefusal(
  { length }: Uint8Array,
  mostBytes: number = LIMITS.valueBytesHard,
): KvError | undefined {
  const bound = Math.min(mostBytes, LIMITS.valueBytesHard);
  if (length <= bound) return undefined;
  return new KvError(
    'KV_VALUE_TOO_LARGE',
    `a value has at most ${formatSize(bound)} (${bound} bytes), this one has ${length} bytes`,
  );
}
