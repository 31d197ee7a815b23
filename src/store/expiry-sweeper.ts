import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { PACE, type Pace } from '../core/pace-limits.js';
import type { ClusterSettings } from '../core/settings.js';
import { recordOfSet, setOf } from '../core/siblings/set-codec.js';
import { withoutExpired } from '../core/siblings/sibling-set.js';
import { STORE_LIMITS } from '../core/store-limits.js';
import { decodeDataKey } from '../core/version/data-key.js';
import type { HlcService } from '../core/version/hlc.js';
import { makeRecord, valueBytesOf, isSetRecord } from '../core/version/record-codec.js';
import type { RecordHead, StoredRecord } from '../core/version/record.js';
import type { Stamp } from '../core/version/version.js';
import type { Clock } from '../env/clock.js';
import type { NodeEnv } from '../env/env.js';
import type { Counter, Metrics } from '../env/metrics.js';
import type { LogUpkeep } from '../env/storage.js';
import type { TaskGroup } from '../env/task-group.js';
import { Pacer } from '../pacing/pacer.js';
import { UpkeepPacer } from '../pacing/upkeep-pacer.js';
import { lifetimeMsOf, type AddedRecords } from './added-records.js';
import {
  backgroundDeadline,
  dropEntry,
  keyAfter,
  readCopy,
  swapCopy,
  takeEntries,
  writeSystemKeys,
  type BackgroundStore,
} from './background-store.js';
import type { ExpiryClock } from './expiry-clock.js';
import { buildIndexes } from './indexes/index-builder.js';
import { expiryBound, readExpiryKey } from './indexes/index-keys.js';
import { valueExpiresAtMs } from './indexes/record-indexes.js';
import type { ApplyOutcome } from './mutation.js';

export interface SweeperParts {
  readonly env: Pick<NodeEnv, 'clock' | 'background' | 'log' | 'metrics'>;
  readonly tasks: TaskGroup;
  readonly store: BackgroundStore;
  /** Counts the expiring values that clients have added. */
  readonly added?: AddedRecords;
  readonly recordLog?: Pick<LogUpkeep, 'noteSwept'>;
  readonly hlc: Pick<HlcService, 'ownMs' | 'leadMs'>;
  /** Whether the local clock has been compared with a peer's, or the node has no peers. */
  readonly isCompared: () => boolean;
  /** Learns what has expired, so that it stays expired on every replica if the clocks go back. */
  readonly expiry?: Pick<ExpiryClock, 'observe'> | undefined;
  readonly settings: () => Pick<ClusterSettings, 'clockSkewMaxMs'>;
}

/**
 * Drops the values of expired records once no request can still read or write them. A record is due
 * when it has expired on every clock within the skew bound and the last attempt of its write has
 * also timed out.
 *
 * Readers see no difference: an expired record and its tombstone have the same version and shadow
 * the same writes. Replicas can therefore sweep independently, and an interrupted scan simply
 * restarts. Its changes use the writer's background lane, behind client writes.
 */
export class Sweeper {
  readonly #parts: SweeperParts;
  readonly #metrics: SweepMetrics;
  readonly #pace: UpkeepPacer;
  /** Where the scan resumes. LevelDB is slow to skip deleted entries until it compacts them. */
  #cursor = START;
  #begunMs = Number.NEGATIVE_INFINITY;
  /** The earliest expiry of the last page, unless the sweep has caught up. */
  #oldestMs: number | undefined;
  #waitsForClock = false;
  #isIndexed = false;

  constructor(parts: SweeperParts) {
    this.#parts = parts;
    this.#metrics = sweepMetrics(parts.env.metrics);
    const { sweepBehindMs, sweepUrgentMs } = STORE_LIMITS;
    const overrides = (): Pace => ({
      urgency: (this.#behindMs() - sweepBehindMs) / (sweepUrgentMs - sweepBehindMs),
      // A page counts the values that it drops, although it reads only their heads.
      ...(this.#behindMs() > PACE.expiry.aged.afterMs && { bytesPerSecond: Infinity }),
    });
    const added = (): number => parts.added?.counts.expiring ?? 0;
    this.#pace = new UpkeepPacer(parts.env, { added, ...PACE.expiry }, overrides);
  }

  start(): void {
    const { sweepEveryMs, sweepAfterFailureMs } = STORE_LIMITS;
    this.#parts.tasks.repeat('expiry sweep', {
      turn: () => this.#walk(),
      restMs: (outcome) => (outcome instanceof KvError ? sweepAfterFailureMs : sweepEveryMs),
      onError: (error) => {
        this.#metrics.failures.inc();
        this.#parts.env.log.warn('could not sweep expired values; will retry', { error });
      },
    });
  }

  /** How many seconds the sweep is behind for lack of time. */
  backlog(): { readonly size: number } {
    return { size: this.#waitsForClock ? 0 : this.#behindMs() / 1000 };
  }

  #behindMs(): number {
    return this.#oldestMs === undefined ? 0 : Math.max(0, this.#dueMs() - this.#oldestMs);
  }

  async #buildIndexes(): Promise<void> {
    const { store, env } = this.#parts;
    const pace = new Pacer(env, PACE.indexing);
    await buildIndexes({ store, clock: env.clock, pace }, this.#parts.tasks.signal);
  }

  async #walk(): Promise<void> {
    if (!this.#isIndexed) await this.#buildIndexes();
    this.#isIndexed = true;
    const { store, env } = this.#parts;
    const { signal } = this.#parts.tasks;
    let longestMs = 0;
    const parts = {
      store,
      clock: env.clock,
      metrics: this.#metrics,
      isRecent: ({ ms }: Stamp) => this.#parts.hlc.leadMs() === 0 && ms > this.#dueMs(),
      onDue: (held: RecordHead) => (longestMs = Math.max(longestMs, lifetimeMsOf(held))),
    };
    let entries = this.#pageEntries();
    this.#begin();
    while (!signal.aborted && this.#dueMs() >= 0) {
      const page = await this.#pace.work(signal, () =>
        sweepPage(parts, { from: this.#cursor, dueMs: this.#dueMs(), entries }),
      );
      const hasCaughtUp = !page.isHeldUp && page.entries < entries;
      this.#oldestMs = hasCaughtUp ? undefined : page.oldestMs;
      this.#waitsForClock = page.waitsForClock;
      if (hasCaughtUp || page.waitsForClock) this.#pace.caughtUp();
      else this.#pace.advance(page.isHeldUp ? 0 : page.entries);
      if (longestMs > 0) this.#countWritesLike(longestMs);
      if (page.sizeBytes > 0) this.#parts.expiry?.observe(page.newestMs ?? 0);
      if (page.oldestMs !== undefined) this.#parts.recordLog?.noteSwept('values', page.oldestMs);
      this.#metrics.lag.set(this.#behindMs() / 1000);
      entries = this.#pageEntries();
      this.#cursor = page.next ?? this.#cursor;
      if (hasCaughtUp || page.isHeldUp) return;
    }
  }

  /** Each page costs a seek and a sync, so it is as large as the clients allow, and larger when far behind. */
  #pageEntries(): number {
    const allowed = Math.min(PAGE_ENTRIES.max, PAGE_ENTRIES.perTurn * this.#pace.turnsIn());
    return this.#pace.step(Math.max(allowed, entriesWhenBehind(this.#behindMs())));
  }

  /**
   * Under a steady load, values fall due at the rate at which their like are written, so those
   * writes set the sweep's pace. So do the values that expire while it is behind.
   */
  #countWritesLike(lifetimeMs: number): void {
    const { added } = this.#parts;
    if (added !== undefined) added.maxLifetimeMs = Math.max(2 * lifetimeMs, this.#pace.behindMs);
  }

  /** Periodically rewinds the cursor, because repair can deliver records that expired long ago. */
  #begin(): void {
    const nowMs = this.#parts.env.clock.monotonicMs();
    if (nowMs - this.#begunMs < STORE_LIMITS.sweepAgainMs) return;
    this.#begunMs = nowMs;
    this.#cursor = START;
  }

  /**
   * Returns the time at or before which an expiry is due, or a negative number until the clock has
   * been compared with the peers'. Uses only this node's time, less the skew bound, so a remote
   * timestamp never makes a record due.
   */
  #dueMs(): number {
    const { env, hlc, isCompared, settings } = this.#parts;
    if (!isCompared()) return -1;
    // Avoid `read()`: it would needlessly merge a possibly wrong wall clock into the HLC, and from
    // there into every peer's.
    // Take the earlier time: just after the clocks are corrected, the peers' time may be stale.
    const nowMs = Math.min(hlc.ownMs(), env.clock.wallMs());
    return nowMs - settings().clockSkewMaxMs - LIMITS.clientTotalMs;
  }
}

const START = expiryBound(0);
const PAGE_ENTRIES = { perTurn: 16, max: 256 };

function entriesWhenBehind(behindMs: number): number {
  if (behindMs > STORE_LIMITS.sweepUrgentMs) return PAGE_ENTRIES.max;
  return behindMs > STORE_LIMITS.sweepBehindMs ? PAGE_ENTRIES.max / 4 : PAGE_ENTRIES.perTurn;
}

interface SweepMetrics {
  readonly swept: Counter;
  readonly sweptBytes: Counter;
  readonly stale: Counter;
  readonly failures: Counter;
  /** How long the oldest unswept value has been due, in seconds. */
  readonly lag: { set(value: number): void };
}

/** Registers the sweeper metrics of one shard. */
function sweepMetrics(metrics: Metrics): SweepMetrics {
  return {
    swept: metrics.counter({
      name: 'kv_store_swept_total',
      help: 'Expired records whose value was dropped.',
    }),
    sweptBytes: metrics.counter({
      name: 'kv_store_swept_bytes_total',
      help: 'Bytes of expired values dropped.',
    }),
    stale: metrics.counter({
      name: 'kv_store_stale_index_entries_total',
      help: 'Expiry index entries removed because they matched no record.',
    }),
    failures: metrics.counter({
      name: 'kv_store_sweep_failures_total',
      help: 'Expiry sweeps that failed. A failed sweep is retried.',
    }),
    lag: metrics.gauge({
      name: 'kv_store_expiry_lag_seconds',
      help: 'How long the oldest expired value still stored has been due for removal.',
    }),
  };
}

interface SweepPageParts {
  readonly store: BackgroundStore;
  readonly clock: Clock;
  readonly metrics: SweepMetrics;
  /**
   * Whether a version is too new for its value to be due. Such a value was written after the other
   * clocks were set back, which this node is about to learn.
   */
  readonly isRecent: (version: Stamp) => boolean;
  readonly onDue: (held: RecordHead) => void;
}

/** Selects the first records at or after `from` that expired at or before `dueMs`. */
interface SweepRange {
  readonly from: Uint8Array;
  readonly dueMs: number;
  /** Maximum number of entries. */
  readonly entries: number;
}

/** The result of sweeping one page. */
interface SweptPage {
  readonly sizeBytes: number;
  /** Where to resume, or undefined when nothing else is due. */
  readonly next: Uint8Array | undefined;
  /** A change was rejected for overload or timed out, so the sweeper must back off. */
  readonly isHeldUp: boolean;
  /** A value was too recent to be due, so more time for the sweep would not help. */
  readonly waitsForClock: boolean;
  readonly entries: number;
  /** The earliest and latest expiry in the page, or undefined if it was empty. */
  readonly oldestMs: number | undefined;
  readonly newestMs: number | undefined;
}

/**
 * Drops the values of one page of due records. Unless it has changed, each record is replaced by a
 * tombstone with the same version and expiry. The next page starts at the first change that was
 * rejected for overload or timed out.
 * @throws KvError when the store is closing or has failed
 */
async function sweepPage(
  parts: SweepPageParts,
  { from, dueMs, entries }: SweepRange,
): Promise<SweptPage> {
  const range = { gte: from, lt: expiryBound(dueMs + 1), limit: entries };
  const keys = (await takeEntries(parts.store, range)).map(({ key }) => key);
  const ends = await Promise.all(keys.map((key) => sweepEntry(parts, key, dueMs)));
  const undone = ends.findIndex((end) => typeof end !== 'number');
  const first = keys[0];
  const last = keys.at(-1);
  return {
    sizeBytes: ends.reduce<number>((sum, end) => sum + (typeof end === 'number' ? end : 0), 0),
    next: undone >= 0 ? keys[undone] : last && keyAfter(last),
    isHeldUp: undone >= 0,
    waitsForClock: ends.includes('early'),
    entries: keys.length,
    oldestMs: first === undefined ? undefined : readExpiryKey(first)?.expiresAtMs,
    newestMs: last === undefined ? undefined : readExpiryKey(last)?.expiresAtMs,
  };
}

/** The bytes examined, or why the entry must be retried. */
type SweepEnd = number | 'again' | 'early';

async function sweepEntry(
  parts: SweepPageParts,
  key: Uint8Array,
  dueMs: number,
): Promise<SweepEnd> {
  const entry = readExpiryKey(key);
  const swept: RecordHead[] = [];
  const kept: RecordHead[] = [];
  const outcome = await (entry === undefined
    ? removeKey(parts, key)
    : // The writer reads the record anyway, so checking here would read and verify it twice.
      dropEntry(parts.store, entry.dataKey, {
        entry: key,
        belongsTo: (held) => valueExpiresAtMs(held) === entry.expiresAtMs,
        replace: (held) => {
          const isEarly = !isSetRecord(held) && parts.isRecent(held.version);
          (isEarly ? kept : swept).push(held);
          return isEarly || isSetRecord(held) ? 'keep' : tombstoneOf(entry.dataKey, held);
        },
        deadlineMs: backgroundDeadline(parts),
      }));
  if (needsRetry(outcome)) return 'again';
  if (kept.length > 0) return 'early';
  const { metrics } = parts;
  const [copy] = swept;
  if (copy !== undefined) parts.onDue(copy);
  if (entry !== undefined && copy !== undefined && isSetRecord(copy))
    return await sweepSet(parts, entry.dataKey, dueMs);
  if (copy !== undefined) {
    metrics.swept.inc();
    metrics.sweptBytes.inc(valueBytesOf(copy));
  } else if (outcome.kind === 'written') metrics.stale.inc();
  return key.length + (copy?.encodedBytes ?? 0);
}

/** Drops the due values of a sibling set. A set that changes meanwhile waits for the next scan. */
async function sweepSet(
  parts: SweepPageParts,
  dataKey: Uint8Array,
  dueMs: number,
): Promise<SweepEnd> {
  const { store, metrics } = parts;
  const key = decodeDataKey(dataKey);
  const read = await readCopy(store, key, backgroundDeadline(parts));
  if (read.kind === 'missing') return dataKey.length;
  if (read.kind !== 'found') return needsRetry(read) ? 'again' : dataKey.length;
  const { record } = read;
  const set = setOf(record);
  if (
    set.values.some(
      ({ dot, expiresAtMs = Infinity }) => expiresAtMs <= dueMs && parts.isRecent(dot),
    )
  )
    return 'early';
  const by = recordOfSet(dataKey, withoutExpired(set, dueMs)).encoded;
  const outcome = await swapCopy(store, {
    expected: record,
    by,
    deadlineMs: backgroundDeadline(parts),
    ...key,
  });
  if (needsRetry(outcome)) return 'again';
  if (outcome.kind === 'written') {
    metrics.swept.inc();
    metrics.sweptBytes.inc(record.encodedBytes - by.length);
  }
  return dataKey.length + record.encodedBytes;
}

/** Removes a malformed index key. */
function removeKey(parts: SweepPageParts, key: Uint8Array): Promise<ApplyOutcome> {
  const operations = [{ type: 'del', key }] as const;
  const deadlineMs = backgroundDeadline(parts);
  return writeSystemKeys(parts.store, { operations, priority: 'background', deadlineMs });
}

/** Returns the tombstone that replaces an expired record and shadows the same writes. */
function tombstoneOf(dataKey: Uint8Array, { version, expiresAtMs }: RecordHead): StoredRecord {
  return makeRecord(dataKey, { version, expiresAtMs, tombstone: true, value: NONE });
}

const NONE = new Uint8Array(0);

/**
 * Whether the change must be retried.
 * @throws KvError when the store is closing or has failed
 */
function needsRetry(outcome: ApplyOutcome): boolean {
  if (outcome.kind !== 'failed') return outcome.kind === 'overloaded';
  if (outcome.error.code === 'KV_WRITE_TIMEOUT') return true;
  throw outcome.error;
}
