import { STORE_LIMITS } from '../../core/store-limits.js';
import { DATA_KEYS, decodeDataKey } from '../../core/version/data-key.js';
import type { Clock } from '../../env/clock.js';
import type { HeadEntry } from '../../env/storage.js';
import type { Pacer } from '../../pacing/pacer.js';
import {
  checkServed,
  keyAfter,
  swapCopy,
  takeEntries,
  writeSystemKeys,
  type BackgroundStore,
} from '../background-store.js';
import { decodeHead } from '../read-many.js';
import { INDEXED_KEY, sealU48 } from '../system-keys.js';
import { pageOf, walk, type Walk } from '../walk.js';
import { entriesOfRecord } from './record-indexes.js';

/**
 * The version of the secondary indexes. It is stored when a store is created with them or finishes
 * building them.
 */
export const INDEXES = 1;

/** Records per page. */
const PAGE_RECORDS = 64;

export interface IndexBuilderParts {
  readonly store: BackgroundStore;
  readonly clock: Clock;
  readonly pace: Pacer;
}

/**
 * Builds the expiry and tombstone indexes, unless the store marks them as complete. A small record
 * that needs an entry is swapped for itself, which makes the writer index it. A record that changed
 * in the meantime was indexed by that change. An interrupted build restarts at the next startup.
 *
 * A large value is neither read nor rewritten. Its entry is written alone, and the sweeper removes
 * it if the record has changed.
 * @throws KvError KV_STORE_FAILED
 */
export async function buildIndexes(parts: IndexBuilderParts, signal: AbortSignal): Promise<void> {
  if (await isBuilt(parts.store)) return;
  const pages: Walk<HeadEntry> = {
    range: { limit: PAGE_RECORDS, ...DATA_KEYS },
    read: (page) => pageOf(parts.store.scanHeads(page), page),
    visit: (entries) => Promise.all(entries.map((one) => indexRecord(parts, one))).then(() => -1),
  };
  await walk(parts.pace, pages, signal);
  if (signal.aborted) return;
  const mark = { type: 'put', key: INDEXED_KEY, value: sealU48(INDEXED_KEY, INDEXES) } as const;
  checkServed(await writeSystemKeys(parts.store, { operations: [mark], priority: 'background' }));
}

async function isBuilt(store: BackgroundStore): Promise<boolean> {
  const range = { gte: INDEXED_KEY, lt: keyAfter(INDEXED_KEY), limit: 1 };
  return (await takeEntries(store, range)).length > 0;
}

async function indexRecord(parts: IndexBuilderParts, { key, head }: HeadEntry): Promise<void> {
  const { store, clock } = parts;
  const copy = decodeHead(key, head);
  if (typeof copy !== 'object') return;
  if (!copy.tombstone && copy.expiresAtMs === undefined) return;
  const deadlineMs = clock.monotonicMs() + STORE_LIMITS.backgroundSwapMs;
  if ('encoded' in copy) {
    const change = { expected: copy, by: copy.encoded, deadlineMs, ...decodeDataKey(key) };
    checkServed(await swapCopy(store, change));
  } else {
    const operations = entriesOfRecord({ dataKey: key, before: undefined, after: copy });
    checkServed(await writeSystemKeys(store, { operations, priority: 'background', deadlineMs }));
  }
}
