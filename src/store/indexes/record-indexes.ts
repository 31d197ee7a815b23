import { endedMs } from '../../core/repair/cut-offs.js';
import { isSetRecord, type DecodedHead } from '../../core/version/record-codec.js';
import type { RecordHead } from '../../core/version/record.js';
import type { BatchOperation } from '../../env/storage.js';
import type { Derivation, RecordChange } from '../record-change.js';
import { expiryKey, stampValue, tombstoneKey } from './index-keys.js';

/**
 * Maintains the expiry and tombstone indexes in the same batches as the records. The expiry index
 * lists every record that has an expiry and still has its value. A change always writes the entries
 * of the new record, even if they exist, so swapping a record for itself indexes it.
 *
 * If the replaced record was unreadable, its expiry is unknown and its expiry entry stays. Code
 * that scans this index must check the record before acting, and remove an entry that matches none.
 */
export class RecordIndexes implements Derivation {
  derive(changes: readonly RecordChange[]): readonly BatchOperation[] {
    const operations: BatchOperation[] = [];
    for (const change of changes)
      for (const entry of entriesOfRecord(change)) operations.push(entry);
    return operations;
  }
}

interface IndexedChange extends Pick<RecordChange, 'dataKey' | 'before'> {
  readonly after: RecordHead | undefined;
}

/** Returns the index operations for one record change. */
export function entriesOfRecord({ dataKey, before, after }: IndexedChange): BatchOperation[] {
  const operations: BatchOperation[] = [];
  const wasAtMs = valueExpiresAtMs(before);
  const isAtMs = valueExpiresAtMs(after);
  if (wasAtMs !== undefined && wasAtMs !== isAtMs)
    operations.push({ type: 'del', key: expiryKey({ expiresAtMs: wasAtMs, dataKey }) });
  if (isAtMs !== undefined)
    operations.push({ type: 'put', key: expiryKey({ expiresAtMs: isAtMs, dataKey }), value: NONE });
  const isApart = after !== undefined && isExpiredValue(after);
  if (after?.tombstone === true && !isApart)
    operations.push({ type: 'put', key: tombstoneKey(dataKey), value: stampValue(after.version) });
  else if (mayBeTombstone(before)) operations.push({ type: 'del', key: tombstoneKey(dataKey) });
  if (isApart) {
    const value = stampValue({ ms: endedMs(after), logical: 0 });
    operations.push({ type: 'put', key: tombstoneKey(dataKey, 'expired'), value });
  } else if (typeof before === 'object' ? isExpiredValue(before) : before !== undefined)
    operations.push({ type: 'del', key: tombstoneKey(dataKey, 'expired') });
  return operations;
}

const NONE = new Uint8Array(0);

/**
 * Returns when a record's value expires, or undefined if the record has no expiry, has no value or
 * is unreadable.
 */
export function valueExpiresAtMs(copy: DecodedHead | undefined): number | undefined {
  return typeof copy !== 'object' || copy.tombstone ? undefined : copy.expiresAtMs;
}

/** Whether a record is the tombstone of an expired value. A set cannot tell that from a delete. */
export function isExpiredValue(record: RecordHead): boolean {
  return record.tombstone && record.expiresAtMs !== undefined && !isSetRecord(record);
}

function mayBeTombstone(copy: DecodedHead | undefined): boolean {
  return typeof copy === 'object' ? copy.tombstone : copy !== undefined;
}
