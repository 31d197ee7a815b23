import type { BatchOperation } from '../../env/storage.js';
import { assert } from '../../stdx/assert.js';
import { unreachable } from '../../stdx/unreachable.js';
import { logBytesOf, removalBytesOf, type FrameEntry } from './frame.js';
import { encodeIndexEntry } from './index-entry.js';
import { keepsRemoval } from './record-keys.js';
import type { SegmentTable } from './segment-table.js';

/**
 * Applies an entry of a frame in `segment` to the segment counts, and returns the matching index
 * operation.
 */
export function applyOperation(
  table: SegmentTable,
  segment: number,
  { operation, replaced, place }: FrameEntry,
): BatchOperation | undefined {
  table.release(replaced);
  switch (operation.kind) {
    case 'put': {
      const { key, value } = operation;
      assert(place !== undefined, 'a put has a location in the log');
      table.count(segment, 'liveBytes', logBytesOf(key, place));
      return { type: 'put', key, value: encodeIndexEntry(key, value, place) };
    }
    case 'remove': {
      const { key } = operation;
      // A resurrected hint is harmless, but a resurrected purged record is not.
      if (keepsRemoval(key)) table.count(segment, 'removalBytes', removalBytesOf(key));
      return { type: 'del', key };
    }
    case 'carried':
      table.count(segment, 'removalBytes', removalBytesOf(operation.key));
      return undefined;
    case 'put-raw':
      return { type: 'put', key: operation.key, value: operation.value };
    case 'remove-raw':
      return { type: 'del', key: operation.key };
    case 'drop':
      table.drop(operation.segment);
      return undefined;
    default:
      return unreachable(operation);
  }
}
