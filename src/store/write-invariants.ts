import { DATA_KEY_HEADER } from '../core/version/data-key.js';
import type { StoredRecord } from '../core/version/record.js';
import type { BatchOperation } from '../env/storage.js';
import { assert } from '../stdx/assert.js';
import { isDataKey, isWholeValue } from './log/record-keys.js';
import type { PendingMutation } from './mutation.js';
import type { RecordChange } from './record-change.js';

/** Asserts what must hold when a change enters the writer. Its caller has refused bad input. */
export function assertPending(pending: PendingMutation): void {
  assert(pending.sizeBytes >= 0, 'a queued change has a size');
  if (pending.kind !== 'system') assertDataKey(pending.dataKey);
  else {
    for (const operation of pending.operations) assertNoRecord(operation);
    for (const { dataKey } of pending.records ?? []) assertDataKey(dataKey);
  }
}

/** Asserts that a change is still intact, after all code that shares its bytes has seen it. */
export function assertChange({ dataKey, after }: RecordChange): void {
  assertDataKey(dataKey);
  if (after !== undefined) assertRecord(dataKey, after);
}

/** Asserts that an operation does not store a record behind the back of the hash tree and indexes. */
export function assertNoRecord({ type, key }: BatchOperation): void {
  assert(type === 'del' || !isDataKey(key), 'only a record change writes a data key');
}

function assertDataKey(key: Uint8Array): void {
  assert(isDataKey(key) && key.length >= DATA_KEY_HEADER, 'a record is stored under a data key');
}

function assertRecord(dataKey: Uint8Array, record: StoredRecord): void {
  const { encoded, encodedBytes, tombstone } = record;
  assert(encoded.length === encodedBytes, 'a record has its stated length');
  // A tombstone is short. Only the simulator can afford a second checksum of every value.
  assert(
    !tombstone || isWholeValue(dataKey, encoded, encodedBytes),
    'a tombstone is stored under the key that it deletes',
  );
}
