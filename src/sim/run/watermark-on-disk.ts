import { SlotMap } from '../../core/repair/slot-map.js';
import { slotOf } from '../../core/ring/token.js';
import { decodeDataKey } from '../../core/version/data-key.js';
import { SHARD_FOLDER, unsealRuns, watermarkKey } from '../../store/api/format.js';
import type { MemoryDisk } from '../memory-disk.js';

/**
 * Caches decoded watermarks by buffer. Stored buffers never change, because each write creates a
 * new one.
 */
const seen = new WeakMap<Uint8Array, SlotMap>();
const NOTHING = new SlotMap();

/** Decodes a namespace's purge watermarks. The map is empty if they are unreadable. */
export function watermarksIn(key: Uint8Array, value: Uint8Array | undefined): SlotMap {
  if (value === undefined) return NOTHING;
  return seen.getOrInsertComputed(value, () => new SlotMap(unsealRuns(key, value)));
}

/**
 * The persisted purge watermark of a data key's slot, as a timestamp in ms, or 0 if there is none.
 */
export function watermarkOnDisk(disk: MemoryDisk, dataKey: Uint8Array): number {
  const { namespace, token } = decodeDataKey(dataKey);
  const cutOffOf = (key: Uint8Array): number =>
    watermarksIn(key, disk.valueOf(SHARD_FOLDER, key)).at(slotOf(token));
  return Math.max(cutOffOf(watermarkKey(namespace)), cutOffOf(watermarkKey(namespace, 'expired')));
}
