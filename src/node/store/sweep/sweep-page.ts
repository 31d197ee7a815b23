import { STORE_LIMITS } from '../../../core/store-limits.js';
import { makeRecord, valueBytesOf } from '../../../core/version/record-codec.js';
import type { RecordHead, StoredRecord } from '../../../core/version/record.js';
import type { Clock } from '../../../env/clock.js';
import {
  dropEntry,
  keyAfter,
  takeEntries,
  writeBeside,
  type BackgroundStore,
} from '../background-store.js';
import { expiryBound, readExpiryKey } from '../indexes/index-keys.js';
import { valueExpiresAtMs } from '../indexes/record-indexes.js';
import type { ApplyOutcome } from '../mutation.js';
import type { SweepMetrics } from './sweep-metrics.js';

export interface SweepPageParts {
  readonly store: BackgroundStore;
  readonly clock: Clock;
  readonly metrics: SweepMetrics;
}

/** The first copies from a place on that expired then, or before. */
export interface SweepRange {
  readonly from: Uint8Array;
  readonly dueMs: number;
  /** So many at most. */
  readonly entries: number;
}

/** What became of one page. */
export interface SweptPage {
  readonly sizeBytes: number;
  /** Where to go on; undefined when nothing more is due. */
  readonly next: Uint8Array | undefined;
  /** The store had no room or no time for a change: it is too early to go on. */
  readonly isHeldUp: boolean;
  /** The first expiry in the page; undefined when it was empty. */
  readonly oldestMs: number | undefined;
}

/**
 * Drops the values of the first copies from `from` on that expired at `dueMs` or before: each is replaced by the tombstone with
 * its version and its expiry, unless it has changed. What could not be done for want of room or time is where the next page begins.
 * @throws KvError when the store is closing or has failed
 */
export async function sweepPage(
  parts: SweepPageParts,
  { from, dueMs, entries }: SweepRange,
): Promise<SweptPage> {
  const range = { gte: from, lt: expiryBound(dueMs + 1), limit: entries };
  const keys = (await takeEntries(parts.store, range)).map(({ key }) => key);
  const ends = await Promise.all(keys.map((key) => sweepEntry(parts, key)));
  const undone = ends.findIndex((end) => end === 'again');
  const [first, last] = [keys[0], keys.at(-1)];
  return {
    sizeBytes: ends.reduce<number>((sum, end) => sum + (end === 'again' ? 0 : end), 0),
    next: undone >= 0 ? keys[undone] : last && keyAfter(last),
    isHeldUp: undone >= 0,
    oldestMs: first === undefined ? undefined : readExpiryKey(first)?.expiresAtMs,
  };
}

/** Bytes that were looked at, or that it must be tried again. */
type SweepEnd = number | 'again';

async function sweepEntry(parts: SweepPageParts, key: Uint8Array): Promise<SweepEnd> {
  const entry = readExpiryKey(key);
  const swept: RecordHead[] = [];
  const outcome = await (entry === undefined
    ? removeKey(parts, key)
    : // The writer reads the copy anyway: a look before that would read and check each copy once more.
      dropEntry(parts.store, entry.dataKey, {
        entry: key,
        belongsTo: (held) => valueExpiresAtMs(held) === entry.expiresAtMs,
        replace: (held) => {
          swept.push(held);
          return tombstoneOf(entry.dataKey, held);
        },
        deadlineMs: deadlineOf(parts),
      }));
  if (isUnanswered(outcome)) return 'again';
  const { metrics } = parts;
  const [copy] = swept;
  if (copy !== undefined) {
    metrics.swept.inc();
    metrics.sweptBytes.inc(valueBytesOf(copy));
  } else if (outcome.kind === 'written') metrics.stale.inc();
  return key.length + (copy?.encodedBytes ?? 0);
}

/** Of what is no entry at all. */
function removeKey(parts: SweepPageParts, key: Uint8Array): Promise<ApplyOutcome> {
  const operations = [{ type: 'del', key }] as const;
  const deadlineMs = deadlineOf(parts);
  return writeBeside(parts.store, { operations, priority: 'background', deadlineMs });
}

function deadlineOf({ clock }: SweepPageParts): number {
  return clock.monotonicMs() + STORE_LIMITS.backgroundSwapMs;
}

/** What is left of a copy whose value expired: it shadows the same. */
function tombstoneOf(dataKey: Uint8Array, { version, expiresAtMs }: RecordHead): StoredRecord {
  return makeRecord(dataKey, { version, expiresAtMs, tombstone: true, value: NONE });
}

const NONE = new Uint8Array(0);

/**
 * Neither done nor impossible.
 * @throws KvError when the store is closing or has failed
 */
function isUnanswered(outcome: ApplyOutcome): boolean {
  if (outcome.kind !== 'failed') return outcome.kind === 'overloaded';
  if (outcome.error.code === 'KV_WRITE_TIMEOUT') return true;
  throw outcome.error;
}
