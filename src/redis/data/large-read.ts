import { KvError } from '../../core/errors.js';
import { isSame } from '../../core/serial/paxos-rules.js';
import { snapshotBytes, type KeyState, type PartitionSnapshot } from '../../core/snapshot.js';
import { replySizeRefusal } from './run-steps.js';

type Read = (
  keys: readonly Uint8Array[],
  keysOnly: boolean,
) => Promise<PartitionSnapshot | KvError>;

/**
 * Reads keys whose values do not fit one snapshot. It reads them in parts, and then all their
 * versions at one instant. Returns KV_CONDITION_FAILED if a key has changed in between.
 */
export async function readInParts(
  keys: readonly Uint8Array[],
  read: Read,
): Promise<PartitionSnapshot | KvError> {
  const entries: KeyState[] = [];
  let bytes = 0;
  for (let count = Math.ceil(keys.length / 2); entries.length < keys.length;) {
    const part = await read(keys.slice(entries.length, entries.length + count), false);
    if (part instanceof KvError) {
      if (part.code !== 'KV_VALUE_TOO_LARGE' || count === 1) return part;
      count = Math.ceil(count / 2);
      continue;
    }
    bytes += snapshotBytes(part);
    const refusal = replySizeRefusal(bytes);
    if (refusal !== undefined) return refusal;
    for (const entry of part.entries) entries.push(entry);
  }
  const last = await read(keys, true);
  if (last instanceof KvError) return last;
  const isUnchanged = last.entries.every(
    ({ found, version }, at) =>
      found === entries[at]!.found && isSame(version, entries[at]!.version),
  );
  return isUnchanged
    ? { ...last, entries }
    : new KvError('KV_CONDITION_FAILED', 'a key changed while the others were read');
}
