import type { StoredRecord } from './record.js';

/** How a stored record appears to a reader. */
export type EffectiveView = 'found' | 'tombstone';

/**
 * Returns how a record appears at a given time. An expired record acts as a tombstone with the same
 * version, and shadows older records.
 */
export function effectiveView(
  record: Pick<StoredRecord, 'tombstone' | 'expiresAtMs'>,
  atMs: number,
): EffectiveView {
  if (record.tombstone) return 'tombstone';
  return record.expiresAtMs !== undefined && record.expiresAtMs <= atMs ? 'tombstone' : 'found';
}
