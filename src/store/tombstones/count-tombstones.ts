import { compareStamps, type Stamp } from '../../core/version/version.js';
import type { StorageEntry } from '../../env/storage.js';
import type { Pacer } from '../../pacing/pacer.js';
import type { BackgroundStore } from '../background-store.js';
import { readStampValue } from '../indexes/index-keys.js';
import { pageOf, walk, type Walk } from '../walk.js';
import { tombstoneRanges, type TombstoneScope } from './tombstone-ranges.js';

/** Index entries counted per page. */
const PAGE_ENTRIES = 1_000;

export interface TombstoneCount {
  readonly count: number;
  /** The oldest tombstone's timestamp, or undefined if there are none. */
  readonly oldest: Stamp | undefined;
  /** False if the count was cancelled before it finished. */
  readonly isWhole: boolean;
}

/**
 * Counts the local tombstones in a scope from their index, without reading records.
 * @throws KvError KV_STORE_FAILED
 */
export async function countTombstones(
  { store, pace }: { readonly store: Pick<BackgroundStore, 'scan'>; readonly pace: Pacer },
  scope: TombstoneScope,
  signal: AbortSignal,
): Promise<TombstoneCount> {
  let count = 0;
  let oldest: Stamp | undefined;
  const pages: Omit<Walk<StorageEntry>, 'range'> = {
    read: (page) => pageOf(store.scan(page), page),
    visit: (entries) => {
      count += entries.length;
      for (const { value } of entries) oldest = older(oldest, readStampValue(value));
      return -1;
    },
  };
  for (const { gte, lt } of tombstoneRanges(scope)) {
    const next = await walk(pace, { range: { gte, lt, limit: PAGE_ENTRIES }, ...pages }, signal);
    if (next !== undefined) return { count, oldest, isWhole: false };
  }
  return { count, oldest, isWhole: true };
}

function older(a: Stamp | undefined, b: Stamp | undefined): Stamp | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return compareStamps(a, b) <= 0 ? a : b;
}
