import { compareBytes } from '../../stdx/bytes.js';
import type { RecordHead, StoredRecord } from './record.js';
import { compareVersions } from './version.js';

/**
 * Totally orders the records of one key: positive if `a` wins, zero only for equal bytes.
 *
 * The version decides. Records with the same version differ only by accident or after an expiry
 * sweep, so any tie-break works if all nodes share it. A tombstone wins first, because an expired
 * value and its tombstone have the same version. Then the checksum decides, then the bytes. The
 * order ignores the clock: only readers treat an expired record as a tombstone.
 */
export function compareRecords(a: StoredRecord, b: StoredRecord): number {
  return compareHeads(a, b) || compareBytes(a.encoded, b.encoded);
}

/**
 * Like `compareRecords`, but for record heads. Records with the same version and checksum count as
 * equal.
 */
export function compareHeads(a: RecordHead, b: RecordHead): number {
  return (
    compareVersions(a.version, b.version) ||
    Number(a.tombstone) - Number(b.tombstone) ||
    a.checksum - b.checksum
  );
}

/**
 * Returns the winner of two records. Commutative, associative and idempotent; any record beats an
 * absent one.
 */
export function reconcile(
  a: StoredRecord | undefined,
  b: StoredRecord | undefined,
): StoredRecord | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return compareRecords(a, b) >= 0 ? a : b;
}
