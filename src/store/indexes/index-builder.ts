import { STORE_LIMITS } from '../../core/store-limits.js';
import { DATA_KEYS, decodeDataKey } from '../../core/version/data-key.js';
import type { Clock } from '../../env/clock.js';
import type { Pacer } from '../../env/pacer.js';
import type { HeadEntry } from '../../env/storage.js';
import {
  checkServed,
  keyAfter,
  swapCopy,
  takeEntries,
  takeHeads,
  writeSystemKeys,
  type BackgroundStore,
} from '../background-store.js';
import { decodeHead } from '../read-many.js';
import { INDEXED_KEY, sealU48 } from '../system-keys.js';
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
  let next: Uint8Array | undefined = DATA_KEYS.gte;
  while (next !== undefined && !signal.aborted) {
    const from: Uint8Array = next;
    next = (await parts.pace.work(signal, () => indexPage(parts, from))).next;
  }
  if (signal.aborted) return;
  const mark = { type: 'put', key: INDEXED_KEY, value: sealU48(INDEXED_KEY, INDEXES) } as const;
  checkServed(await writeSystemKeys(parts.store, { operations: [mark], priority: 'background' }));
}

interface Page {
  readonly sizeBytes: number;
  /** The start of the next page, or undefined after the last. */
  readonly next: Uint8Array | undefined;
}

async function indexPage(parts: IndexBuilderParts, from: Uint8Array): Promise<Page> {
  const range = { gte: from, lt: DATA_KEYS.lt, limit: PAGE_RECORDS };
  const page = await takeHeads(parts.store, range);
  await Promise.all(page.map((entry) => indexRecord(parts, entry)));
  const last = page.at(-1);
  return {
    sizeBytes: page.reduce((bytes, { key, head }) => bytes + key.length + head.bytes.length, 0),
    next: last === undefined ? undefined : keyAfter(last.key),
  };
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
