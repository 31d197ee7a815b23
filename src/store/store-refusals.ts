import { KvError } from '../core/errors.js';
import { midSentence } from '../stdx/wording.js';

/** The error for a record written by a newer version of kv. */
export function newerFormat(): KvError {
  return new KvError(
    'KV_FORMAT_UNKNOWN',
    'the store holds a record in a format that this version of kv does not support',
  );
}

/** The error for a request to a closing store. */
export function closing(): KvError {
  return new KvError('KV_NOT_READY', 'the store is closing; use another node');
}

/** The error for a record that was corrupted in transit. */
export function garbled(): KvError {
  return new KvError('KV_CORRUPT', 'a received record failed its checksum');
}

/** The error for a damaged index, with recovery advice. */
export function damagedIndex(detail: string, isRebuildable: boolean): KvError {
  const next = isRebuildable
    ? 'restart the node to rebuild it'
    : 'replace the node, or restart it with --accept-loss';
  return new KvError(
    'KV_STORE_FAILED',
    `the index is damaged; check the disk, then ${next} (${midSentence(detail)})`,
  );
}
