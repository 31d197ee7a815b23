import type { BatchOperation } from '../env/storage.js';
import { valueExpiresAtMs } from './indexes/record-indexes.js';
import type { Derivation, RecordChange } from './record-change.js';

const NOTHING: readonly BatchOperation[] = [];

/**
 * Counts the work that clients' writes have left for upkeep since startup. Copies from background
 * work do not count, because slowing the writers would not slow them.
 */
export class AddedRecords implements Derivation {
  readonly counts = {
    records: 0,
    expiring: 0,
    /** Includes expiring values, which the sweep turns into tombstones. */
    tombstones: 0,
  };

  derive(changes: readonly RecordChange[]): readonly BatchOperation[] {
    for (const { before, after, isCold } of changes) {
      if (isCold === true || after === undefined) continue;
      if (before === undefined) this.counts.records += 1;
      if (valueExpiresAtMs(before) !== undefined) continue;
      const expires = valueExpiresAtMs(after) !== undefined;
      if (expires) this.counts.expiring += 1;
      const wasTombstone = typeof before === 'object' && before.tombstone;
      if ((expires || after.tombstone) && !wasTombstone) this.counts.tombstones += 1;
    }
    return NOTHING;
  }
}
