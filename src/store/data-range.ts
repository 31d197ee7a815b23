import type { SlotRun } from '../core/repair/slot-map.js';
import { RING_SIZE, SLOT_SIZE } from '../core/ring/token.js';
import { encodeDataKey } from '../core/version/data-key.js';
import type { KeyRange } from '../env/storage.js';

const NO_KEY = new Uint8Array(0);

/**
 * Returns the bound between the data keys of lower tokens and those of `token` and above. Accepts
 * `RING_SIZE` for the end of the ring.
 */
export function dataBound(namespace: number, token: number): Uint8Array {
  return token === RING_SIZE
    ? encodeDataKey({ namespace: namespace + 1, token: 0, key: NO_KEY })
    : encodeDataKey({ namespace, token, key: NO_KEY });
}

/** Returns the key range of all records in a run of slots. */
export function dataOfSlots(
  namespace: number,
  { from, to }: SlotRun,
): Pick<KeyRange, 'gte' | 'lt'> {
  return {
    gte: dataBound(namespace, from * SLOT_SIZE),
    lt: dataBound(namespace, to * SLOT_SIZE),
  };
}
