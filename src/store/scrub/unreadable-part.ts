import type { SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_COUNT, SLOT_SIZE, slotOf } from '../../core/ring/token.js';
import { DATA_KEY_HEADER, DATA_KEYS, decodeDataKey } from '../../core/version/data-key.js';
import { StoreDamage } from '../../env/store-damage.js';
import { takeEntries, type BackgroundStore } from '../background-store.js';
import { dataBound } from '../data-range.js';

/** The highest position when the slots of all namespaces are numbered consecutively. */
const LAST_PLACE = 0xffff_ffff * SLOT_COUNT;

/** An unreadable region of the store. */
export interface UnreadablePart {
  /** The slots that it covers. */
  readonly slots: readonly (SlotRun & { readonly namespace: number })[];
  /** The key at which reading can resume, or undefined if there is none. */
  readonly next: Uint8Array | undefined;
}

/**
 * Finds the extent of the unreadable region that starts at `from`. The search doubles its step, so
 * it may merge two regions and include the readable data between them.
 * @throws KvError
 */
export async function unreadablePart(
  store: Pick<BackgroundStore, 'scan'>,
  from: Uint8Array,
  namespaces: readonly number[],
): Promise<UnreadablePart> {
  const first = placeOf(from);
  let low = first;
  let step = 1;
  while (low + step < LAST_PLACE && !(await isReadable(store, low + step))) {
    low += step;
    step *= 2;
  }
  let high = Math.min(low + step, LAST_PLACE);
  while (high - low > 1) {
    const middle = low + Math.floor((high - low) / 2);
    if (await isReadable(store, middle)) high = middle;
    else low = middle;
  }
  return {
    slots: slotsBetween(first, high, namespaces),
    next: high === LAST_PLACE ? undefined : keyOf(high),
  };
}

async function isReadable(store: Pick<BackgroundStore, 'scan'>, place: number): Promise<boolean> {
  try {
    await takeEntries(store, { ...DATA_KEYS, gte: keyOf(place), limit: 1 });
    return true;
  } catch (error) {
    if (error instanceof StoreDamage) return false;
    throw error;
  }
}

/** The span can cover billions of unused ids, so only `namespaces` are listed between its ends. */
function slotsBetween(
  first: number,
  end: number,
  namespaces: readonly number[],
): UnreadablePart['slots'] {
  const namespace = Math.floor(first / SLOT_COUNT);
  const last = Math.floor((end - 1) / SLOT_COUNT);
  const from = first % SLOT_COUNT;
  const to = end - last * SLOT_COUNT;
  if (namespace === last) return [{ namespace, from, to }];
  return [
    { namespace, from, to: SLOT_COUNT },
    ...namespaces
      .filter((id) => id > namespace && id < last)
      .map((id) => ({ namespace: id, from: 0, to: SLOT_COUNT })),
    { namespace: last, from: 0, to },
  ];
}

function placeOf(key: Uint8Array): number {
  if (key.length < DATA_KEY_HEADER) return 0;
  const { namespace, token } = decodeDataKey(key);
  return namespace * SLOT_COUNT + slotOf(token);
}

function keyOf(place: number): Uint8Array {
  return dataBound(Math.floor(place / SLOT_COUNT), (place % SLOT_COUNT) * SLOT_SIZE);
}
