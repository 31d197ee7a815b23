import { formatSize } from '../../stdx/size.js';
import { KvError } from '../errors.js';
import { LIMITS } from '../limits.js';
import type { DataReply } from '../messages.js';

/** Leaves room in the largest frame for the key and the other fields. */
const SENDABLE_BYTES = LIMITS.valueBytesHard + 32 * 1024;

/**
 * Returns an error for a record that no frame can carry, because sending it would close a shared
 * stream. Only a union of sibling sets can grow that large.
 */
export function oversizedError(record: Uint8Array | undefined): KvError | undefined {
  if (record === undefined || record.length <= SENDABLE_BYTES) return undefined;
  return new KvError(
    'KV_TOO_MANY_SIBLINGS',
    `the key's siblings take ${formatSize(record.length)} and are too large to send; get a context from exists at level one, then overwrite or delete the key`,
  );
}

/** Like `oversizedError`, as a replica's reply. Its code does not claim that nothing was written. */
export function oversizedReply(record: Uint8Array | undefined): DataReply | undefined {
  const error = oversizedError(record);
  return error && { kind: 'failed', code: 'KV_UNAVAILABLE', message: error.message };
}
