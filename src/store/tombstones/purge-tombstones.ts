import type { RecordHead } from '../../core/version/record.js';
import type { Clock } from '../../env/clock.js';
import type { KeyRange, StorageEntry } from '../../env/storage.js';
import type { Pacer } from '../../pacing/pacer.js';
import { compareBytes } from '../../stdx/bytes.js';
import {
  backgroundDeadline,
  dropEntry,
  writeSystemKeys,
  type BackgroundStore,
} from '../background-store.js';
import { readStampValue, readTombstoneKey } from '../indexes/index-keys.js';
import type { ApplyOutcome } from '../mutation.js';
import type { ReadLimit } from '../read-limit.js';
import { pageOf, walk, type WalkedPage } from '../walk.js';
import { tombstoneRanges, type TombstoneScope } from './tombstone-ranges.js';

/** Index entries per page. Tombstones above the watermark cost only this index read. */
const PAGE_ENTRIES = 256;
/** How long a page waits for the read limit. */
const TURN_MS = 4_000;
/** What an entry that is only read counts for, beside one that is purged. */
const KEPT_WORTH = 1 / 4;

export interface PurgeParts {
  readonly store: BackgroundStore;
  readonly clock: Clock;
  readonly pace: Pacer;
  /** Set for the purges of repair, whose pages count as its reading. */
  readonly limit?: Pick<ReadLimit, 'read'> | undefined;
  /** Whether a tombstone up to `upToMs` may go. Asked when the writer decides its removal. */
  readonly isPurgeable?: (dataKey: Uint8Array, tombstone: RecordHead) => boolean;
  /** Called after each page with the work done, in records. */
  readonly onPage?: (records: number) => void;
}

export interface TombstonePurge extends TombstoneScope {
  /**
   * Tombstones with timestamps up to and including this millisecond may be purged, because no older
   * record can return.
   */
  readonly upToMs: number;
  /** Where an earlier purge of the same scope stopped. Undefined starts from the beginning. */
  readonly from?: Uint8Array | undefined;
}

export interface PurgeCount {
  readonly purged: number;
  /** Tombstones seen that were too recent to purge. */
  readonly kept: number;
  readonly purgedBytes: number;
  /** False if the purge was cancelled before it finished. Its work so far is not undone. */
  readonly isWhole: boolean;
  /** Where to resume a cancelled purge. */
  readonly next: Uint8Array | undefined;
}

/**
 * Purges the tombstones in a scope up to a watermark. The writer checks each record when it
 * decides its removal, so concurrent overwrites survive. The caller must ensure that no
 * older record can return from any source.
 * @throws KvError KV_STORE_FAILED, KV_OVERLOADED
 */
export async function purgeTombstones(
  parts: PurgeParts,
  purge: TombstonePurge,
  signal: AbortSignal,
): Promise<PurgeCount> {
  const total = { purged: 0, kept: 0, purgedBytes: 0 };
  const visit = async (entries: readonly StorageEntry[]): Promise<number> => {
    const ends = entries.map(({ value }): PurgeEnd =>
      isDue(value, purge.upToMs) ? 'gone' : 'kept',
    );
    const due = [...ends.keys()].filter((at) => ends[at] !== 'kept');
    await Promise.all(
      due.map(async (at) => (ends[at] = await purgeEntry(parts, entries[at]!.key, purge.upToMs))),
    );
    const undone = ends.indexOf('again');
    let records = 0;
    for (const [at, end] of ends.entries()) {
      if (end !== 'again') records += end === 'kept' ? KEPT_WORTH : 1;
      if (end === 'kept' && (undone < 0 || at < undone)) total.kept += 1;
      if (typeof end !== 'number') continue;
      total.purged += 1;
      total.purgedBytes += end;
    }
    parts.onPage?.(records);
    return undone;
  };
  for (const { gte, lt } of tombstoneRanges(purge)) {
    if (purge.from !== undefined && compareBytes(purge.from, lt) >= 0) continue;
    const range = { gte: later(gte, purge.from), lt, limit: PAGE_ENTRIES };
    const next = await walk(
      parts.pace,
      { range, visit, read: (page) => readPage(parts, page) },
      signal,
    );
    if (next !== undefined) return { ...total, isWhole: false, next };
  }
  return { ...total, isWhole: true, next: undefined };
}

function later(key: Uint8Array, other: Uint8Array | undefined): Uint8Array {
  return other !== undefined && compareBytes(other, key) > 0 ? other : key;
}

/**
 * The result for one entry: bytes purged, `kept` (too recent), `gone` (no tombstone to purge) or
 * `again` (retry).
 */
type PurgeEnd = number | 'kept' | 'gone' | 'again';

async function readPage(
  { store, clock, limit }: PurgeParts,
  range: KeyRange & { readonly limit: number },
): Promise<WalkedPage<StorageEntry>> {
  if (limit === undefined) return await pageOf(store.scan(range), range);
  return await limit.read(clock.monotonicMs() + TURN_MS, async (cost) => {
    const page = await pageOf(store.scan(range), range);
    cost.entries += page.entries.length;
    cost.bytes += page.sizeBytes;
    return page;
  });
}

/** The record decides about an entry that is unreadable. */
function isDue(entryValue: Uint8Array, upToMs: number): boolean {
  return (readStampValue(entryValue)?.ms ?? 0) <= upToMs;
}

async function purgeEntry(parts: PurgeParts, key: Uint8Array, upToMs: number): Promise<PurgeEnd> {
  const dataKey = readTombstoneKey(key);
  if (dataKey === undefined) return await drop(parts, key);
  let end: PurgeEnd = 'gone';
  const outcome = await dropEntry(parts.store, dataKey, {
    entry: key,
    belongsTo: isTombstone,
    replace: (held) => {
      const isKept = held.version.ms > upToMs || parts.isPurgeable?.(dataKey, held) === false;
      end = isKept ? 'kept' : dataKey.length + held.encodedBytes;
      return end === 'kept' ? 'keep' : undefined;
    },
    deadlineMs: backgroundDeadline(parts),
  });
  return outcome.kind === 'written' ? end : endOf(outcome);
}

function isTombstone({ tombstone }: RecordHead): boolean {
  return tombstone;
}

async function drop(parts: PurgeParts, key: Uint8Array): Promise<PurgeEnd> {
  const operations = [{ type: 'del', key }] as const;
  const write = {
    operations,
    priority: 'background',
    deadlineMs: backgroundDeadline(parts),
  } as const;
  return endOf(await writeSystemKeys(parts.store, write));
}

/** @throws KvError when the store is closing or has failed */
function endOf(outcome: ApplyOutcome): PurgeEnd {
  if (outcome.kind === 'overloaded') return 'again';
  if (outcome.kind !== 'failed') return 'gone';
  if (outcome.error.code === 'KV_WRITE_TIMEOUT') return 'again';
  throw outcome.error;
}
