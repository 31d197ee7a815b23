import { compareStamps, type Stamp } from '../../core/version/version.js';
import type { Pacer } from '../../env/pacer.js';
import type { StorageEntry } from '../../env/storage.js';
import { keyAfter, takeEntries, type BackgroundStore } from '../background-store.js';
import { readStampValue } from '../indexes/index-keys.js';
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
  for (const { gte, lt } of tombstoneRanges(scope)) {
    let from: Uint8Array | undefined = gte;
    while (from !== undefined) {
      if (signal.aborted) return { count, oldest, isWhole: false };
      const range = { gte: from, lt, limit: PAGE_ENTRIES };
      const { entries } = await pace.work(signal, async () => {
        const page = await takeEntries(store, range);
        return { entries: page, sizeBytes: sizeOf(page) };
      });
      count += entries.length;
      for (const { value } of entries) oldest = older(oldest, readStampValue(value));
      const last = entries.at(-1);
      from = last === undefined ? undefined : keyAfter(last.key);
    }
  }
  return { count, oldest, isWhole: true };
}

function older(a: Stamp | undefined, b: Stamp | undefined): Stamp | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return compareStamps(a, b) <= 0 ? a : b;
}

function sizeOf(entries: readonly StorageEntry[]): number {
  return entries.reduce((bytes, { key, value }) => bytes + key.length + value.length, 0);
}
