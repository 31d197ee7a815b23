import { compareBytes } from '../../stdx/bytes.js';
import type { RecordHead, StoredRecord } from './record.js';
import { compareVersions } from './version.js';

type OrderFields = Pick<RecordHead, 'version' | 'tombstone' | 'expiresAtMs' | 'checksum'>;

const NEVER_MS = 2 ** 48;

/**
 * Totally orders the records of one key: positive if `a` wins, zero only for equal bytes.
 *
 * The version decides. Among records with the same version, a tombstone wins first, because an
 * expired value and its tombstone share it. Then the earlier expiry wins: each attempt at a write
 * computes its own, and a late attempt must not revive the value. Other differences are accidents,
 * which the checksum and then the bytes decide. The order ignores the clock: only readers treat an
 * expired record as a tombstone.
 */
export function compareRecords(a: StoredRecord, b: StoredRecord): number {
  return compareHeads(a, b) || compareBytes(a.encoded, b.encoded);
}

/**
 * Like `compareRecords`, but for heads and digests. Records with the same version and checksum
 * count as equal.
 */
export function compareHeads(a: OrderFields, b: OrderFields): number {
  return (
    compareVersions(a.version, b.version) ||
    Number(a.tombstone) - Number(b.tombstone) ||
    (b.expiresAtMs ?? NEVER_MS) - (a.expiresAtMs ?? NEVER_MS) ||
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
