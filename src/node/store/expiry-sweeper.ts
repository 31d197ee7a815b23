import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { ClusterSettings } from '../../core/settings.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import { makeRecord, valueBytesOf } from '../../core/version/record-codec.js';
import type { RecordHead, StoredRecord } from '../../core/version/record.js';
import type { Clock } from '../../env/clock.js';
import type { NodeEnv } from '../../env/env.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import { pause } from '../../env/pause.js';
import type { HlcService } from '../services.js';
import {
  dropEntry,
  keyAfter,
  takeEntries,
  writeBeside,
  type BackgroundStore,
} from './background-store.js';
import { buildIndexes } from './indexes/index-builder.js';
import { expiryBound, readExpiryKey } from './indexes/index-keys.js';
import { valueExpiresAtMs } from './indexes/record-indexes.js';
import type { ApplyOutcome } from './mutation.js';
import { Pace } from './pace.js';

export interface SweeperParts {
  readonly env: Pick<NodeEnv, 'clock' | 'log' | 'metrics'>;
  readonly store: BackgroundStore;
  readonly hlc: Pick<HlcService, 'ownMs'>;
  /** Whether the clock can be relied on: another one was heard, or there is none to hear. */
  readonly isCompared: () => boolean;
  readonly settings: () => Pick<ClusterSettings, 'clockSkewMaxMs'>;
}

/**
 * Drops the values of copies that expired, a good while after nobody could still read or write them: a copy is due when it
 * expired for every clock within the bound on skew, and when the last attempt of its write has run out of time as well.
 *
 * Readers see no difference: an expired copy and its tombstone have one version, and shadow the same. So it matters to nobody
 * when each replica sweeps, and a walk that was cut off just begins again. It takes a bounded share of time and of bytes, and
 * its changes go through the background lane of the writer: behind those of clients.
 */
export class Sweeper {
  readonly #parts: SweeperParts;
  readonly #metrics: SweepMetrics;
  readonly #pace: Pace;
  readonly #abort = new AbortController();
  /** Where the walk goes on: LevelDB takes long to walk over what was deleted until it is compacted. */
  #cursor = START;
  #begunMs = Number.NEGATIVE_INFINITY;
  #running: Promise<void> | undefined;

  constructor(parts: SweeperParts) {
    this.#parts = parts;
    this.#metrics = sweepMetrics(parts.env.metrics);
    this.#pace = new Pace(parts.env.clock, {
      restsPerWork: STORE_LIMITS.expiredRestsPerWork,
      bytesPerSecond: STORE_LIMITS.sweepBytesPerSecond,
    });
  }

  /** Sweeps from now on, until it is stopped. */
  start(): void {
    this.#running ??= this.#run();
  }

  /** Resolves when nothing of it is under way any more. */
  async stop(): Promise<void> {
    this.#abort.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { clock } = this.#parts.env;
    const { signal } = this.#abort;
    let isIndexed = false;
    while (!signal.aborted) {
      let restMs: number = STORE_LIMITS.sweepEveryMs;
      try {
        if (!isIndexed) await this.#index();
        isIndexed = true;
        await this.#walk();
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        this.#failed(error);
        restMs = STORE_LIMITS.sweepAfterFailureMs;
      }
      await pause(clock, restMs, signal);
    }
  }

  async #index(): Promise<void> {
    const { store, env } = this.#parts;
    await buildIndexes({ store, clock: env.clock, pace: this.#pace }, this.#abort.signal);
  }

  async #walk(): Promise<void> {
    const { store, env } = this.#parts;
    const { signal } = this.#abort;
    const parts = { store, clock: env.clock, metrics: this.#metrics };
    const dueMs = this.#dueMs();
    let entries = PAGE_ENTRIES;
    this.#begin();
    while (!signal.aborted && dueMs >= 0) {
      const page = await this.#pace.work(signal, () =>
        sweepPage(parts, { from: this.#cursor, dueMs, entries }),
      );
      const behindMs = page.oldestMs === undefined ? 0 : this.#dueMs() - page.oldestMs;
      this.#metrics.lag.set(behindMs / 1000);
      // Nobody waits long behind a small page; large ones are done sooner where each takes a slow sync.
      entries = behindMs > STORE_LIMITS.sweepBehindMs ? BEHIND_ENTRIES : PAGE_ENTRIES;
      if (page.next === undefined) return;
      this.#cursor = page.next;
      if (page.isHeldUp) return;
    }
  }

  /** Now and then from the start: what a repair brings may have expired long ago. */
  #begin(): void {
    const nowMs = this.#parts.env.clock.monotonicMs();
    if (nowMs - this.#begunMs < STORE_LIMITS.sweepAgainMs) return;
    this.#begunMs = nowMs;
    this.#cursor = START;
  }

  /**
   * Copies that expired then, or before, are due; negative when nothing is known of the time. What counts is the time of this node alone,
   * once it was compared with that of its peers: no stamp that came from elsewhere makes anything due, and the bound on skew is taken off.
   */
  #dueMs(): number {
    const { hlc, isCompared, settings } = this.#parts;
    if (!isCompared()) return -1;
    // Not a reading: that would take a wall clock which may be wrong into the time that all others merge, though nobody asked.
    const nowMs = hlc.ownMs();
    return nowMs - settings().clockSkewMaxMs - LIMITS.clientTotalMs;
  }

  #failed(error: KvError): void {
    this.#metrics.failures.inc();
    this.#parts.env.log.warn('expired values could not be swept; it is tried again', { error });
  }
}

const START = expiryBound(0);
/** Expired copies that are looked at together, and when it is far behind. */
const PAGE_ENTRIES = 16;
const BEHIND_ENTRIES = 64;

/** What the sweeper counts. */
interface SweepMetrics {
  readonly swept: Counter;
  readonly sweptBytes: Counter;
  readonly stale: Counter;
  readonly failures: Counter;
  /** How long the oldest expired value that is still there has been due, in seconds. */
  readonly lag: { set(value: number): void };
}

/** Registers the metrics of the sweeper of one shard. */
function sweepMetrics(metrics: Metrics): SweepMetrics {
  return {
    swept: metrics.counter({
      name: 'kv_store_swept_total',
      help: 'Expired copies whose value was dropped.',
    }),
    sweptBytes: metrics.counter({
      name: 'kv_store_swept_bytes_total',
      help: 'Bytes of the expired values that were dropped.',
    }),
    stale: metrics.counter({
      name: 'kv_store_stale_index_entries_total',
      help: 'Entries of the index by expiry that belonged to no copy and were removed.',
    }),
    failures: metrics.counter({
      name: 'kv_store_sweep_failures_total',
      help: 'Walks over the expired copies that ended with an error; they begin again.',
    }),
    lag: metrics.gauge({
      name: 'kv_store_expiry_lag_seconds',
      help: 'How long the oldest expired value that is still kept could have been dropped.',
    }),
  };
}

interface SweepPageParts {
  readonly store: BackgroundStore;
  readonly clock: Clock;
  readonly metrics: SweepMetrics;
}

/** The first copies from a place on that expired then, or before. */
interface SweepRange {
  readonly from: Uint8Array;
  readonly dueMs: number;
  /** So many at most. */
  readonly entries: number;
}

/** What became of one page. */
interface SweptPage {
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
async function sweepPage(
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
