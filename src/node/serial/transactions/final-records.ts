import { appendedKeys } from '../../../core/append.js';
import type {
  AttemptOutcome,
  FinalWrite,
  Intent,
  LoanChanges,
} from '../../../core/serial/lock-table.js';
import type { PartitionAddress } from '../../../core/serial/state-format.js';
import { encodeDataKey } from '../../../core/version/data-key.js';
import { withOrigin } from '../../../core/version/origin.js';
import { makeRecord } from '../../../core/version/record-codec.js';
import type { StoredRecord } from '../../../core/version/record.js';
import { expiryOf } from '../../../core/version/time-to-live.js';
import type { Version } from '../../../core/version/version.js';
import { transientBytes } from '../../../stdx/transient-bytes.js';

const NO_VALUE = new Uint8Array(0);
const NO_CHANGES: LoanChanges = { records: [], receipts: [] };

/** Returns the records of some writes that commit with `version`. An append gets its key here. */
export function finalRecords(
  { namespace, token }: PartitionAddress,
  writes: readonly FinalWrite[],
  version: Version,
): readonly { readonly key: Uint8Array; readonly record: StoredRecord }[] {
  const appends = writes.filter(({ isAppend }) => isAppend);
  const assigned = appendedKeys(
    appends.map(({ key }) => ({ kind: 'append', key })),
    version,
  );
  let nth = 0;
  return writes.map(({ key: given, value, expiresAtMs, originMs, isAppend }) => {
    const key = isAppend ? assigned[nth++]! : given;
    const tombstone = value === undefined;
    const content = {
      version: tombstone || originMs === undefined ? version : withOrigin(version, originMs),
      tombstone,
      expiresAtMs,
      value: value ?? NO_VALUE,
    };
    const dataKey = encodeDataKey({ namespace, token, key }, transientBytes);
    return { key, record: makeRecord(dataKey, content, transientBytes) };
  });
}

/** Returns what a partition stores when it removes an intent. Without an outcome, that is nothing. */
export function changesOnResolve(
  address: PartitionAddress,
  { id, writes }: Intent,
  outcome: AttemptOutcome | undefined,
): LoanChanges {
  if (outcome === undefined) return NO_CHANGES;
  const { version, isApplied, delayMs, receipt, intents } = outcome;
  const applied = isApplied ? writes.map((one) => delayed(one, delayMs)) : [];
  return (
    intents[0]?.changes ?? {
      records: finalRecords(address, applied, version).map(({ key, record }) => ({
        key,
        value: record.encoded,
      })),
      receipts: id === undefined || receipt === undefined ? [] : [receipt],
    }
  );
}

/** Makes a write's time to live count from the commit of its attempt. */
export function delayed(write: FinalWrite, delayMs: number): FinalWrite {
  const { hasTtl, expiresAtMs } = write;
  if (!hasTtl || expiresAtMs === undefined) return write;
  return { ...write, expiresAtMs: expiryOf(delayMs, expiresAtMs) };
}
