import type { RecordDigest } from '../../core/messages.js';
import { compareVersions } from '../../core/version/version.js';

/** Whether two digests describe the same record, or both records are missing. */
export function sameDigest(a: RecordDigest | undefined, b: RecordDigest | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.checksum === b.checksum && compareVersions(a.version, b.version) === 0;
}

/**
 * Orders digests by version, with a missing record first. Zero does not imply identical records.
 */
export function compareDigests(a: RecordDigest | undefined, b: RecordDigest | undefined): number {
  if (a === undefined || b === undefined) return Number(a !== undefined) - Number(b !== undefined);
  return compareVersions(a.version, b.version);
}
