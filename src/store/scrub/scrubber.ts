import { expected, KvError } from '../../core/errors.js';
import { PACE, type Pace } from '../../core/pace-limits.js';
import { RING_SIZE } from '../../core/ring/token.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import {
  DATA_KEY_HEADER,
  DATA_KEYS,
  decodeDataKey,
  type DataKey,
} from '../../core/version/data-key.js';
import type { EventSink } from '../../core/views/event-views.js';
import type { NodeReport } from '../../core/views/node-views.js';
import type { ScrubView } from '../../core/views/storage-views.js';
import type { NodeEnv } from '../../env/env.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import { pause } from '../../env/pause.js';
import type { Disk, LogUpkeep } from '../../env/storage.js';
import { StoreDamage } from '../../env/store-damage.js';
import { TaskGroup } from '../../env/task-group.js';
import { Pacer } from '../../pacing/pacer.js';
import { midSentence } from '../../stdx/wording.js';
import { readCopy, writeSystemKeys, type BackgroundStore } from '../background-store.js';
import { SHARD_FOLDER } from '../format.js';
import { damageText } from '../loss/check-tables.js';
import type { PurgeWatermarks } from '../purge-watermarks.js';
import { decodeHead } from '../read-many.js';
import { pageOf } from '../walk.js';
import { LogPass, type ScrubbedLog } from './log-pass.js';
import { placeAtStart, placeOperations, readPlaces, type ScrubPlace } from './scrub-place.js';
import { unreadablePart } from './unreadable-part.js';

export interface ScrubberParts {
  readonly env: Pick<NodeEnv, 'clock' | 'background' | 'log' | 'metrics'>;
  readonly tasks: TaskGroup;
  readonly store: BackgroundStore & { readonly watermarks: Pick<PurgeWatermarks, 'resetRun'> };
  readonly recordLog: ScrubbedLog & Pick<LogUpkeep, 'isRebuildable' | 'reportIndexDamage'>;
  /** Holds the tables of the index. */
  readonly disk?: Pick<Disk, 'checkTables'>;
  readonly onTableDamage?: (detail: string) => void;
  /** Returns the approximate bytes that one pass reads. */
  readonly sizeBytes: () => number;
  /** Returns a namespace's keys on this node, if they are counted. */
  readonly keysOf?: ((namespace: number) => number | undefined) | undefined;
  readonly events: EventSink;
  /** Target duration of one pass over all records. */
  readonly cycleMs: number;
  /** Returns the ids of the current namespaces. */
  readonly namespaces: () => readonly number[];
  /** Requests that a corrupt local record be replaced from the other replicas. */
  readonly heal: (copy: DataKey) => void;
}

/** Delay between heal requests, each of which reads from the other replicas. */
const HEAL_STEP_MS = 100;
/**
 * Shares of the cycle: when a pass should end, how far behind it is most urgent, and when it is late.
 */
const SCHEDULE = { end: 0.95, urgent: 0.02, late: 1.25 };
/** The rate limit, as a multiple of the rate that the cycle needs. */
const CATCH_UP = 2;

/**
 * Slowly reads every record and heals corrupt ones before too many replicas of a record are
 * affected. Corruption in rarely read records would otherwise go unnoticed.
 *
 * A pass reads the index in key order and the log in segment order, side by side, so all its reads
 * are sequential. It spreads them over a cycle, grows urgent when it falls behind, and resumes after
 * a restart.
 */
export class Scrubber {
  readonly #parts: ScrubberParts;
  readonly #metrics: ScrubMetrics;
  readonly #pace: Pacer;
  readonly #pending = new Map<string, DataKey>();
  readonly #damagedTables = new Set<string>();
  readonly #found = { records: 0, rotten: 0, unreadable: 0 };
  #place: ScrubPlace;
  #logPass: LogPass;
  #isPlaced = false;
  /** Records in the next page. It shrinks after an unreadable page, to locate the damage. */
  #limit = PAGE_RECORDS;
  #notedMs = 0;
  #notedPlace: ScrubPlace | undefined;
  #checkedMs = 0;

  constructor(parts: ScrubberParts) {
    const { clock, metrics } = parts.env;
    this.#parts = parts;
    this.#place = placeAtStart(clock.wallMs());
    this.#metrics = scrubMetrics(metrics, () => this.#ageSeconds());
    metrics.gaugeFrom(
      {
        name: 'kv_store_damaged_tables',
        help: 'Storage engine files found damaged since startup.',
      },
      () => this.#damagedTables.size,
    );
    this.#logPass = new LogPass(parts.recordLog);
    this.#pace = new Pacer(parts.env, () => this.#currentPace());
  }

  /** Queues a record to be checked ahead of the scan, and healed if it is corrupt. */
  suspect(copy: DataKey): void {
    if (this.#pending.size < STORE_LIMITS.scrubMaxPending) this.#pending.set(keyName(copy), copy);
  }

  view(): ScrubView {
    const { beganAtMs, endedAtMs, endedRecords } = this.#place;
    return {
      progress: this.#progress(),
      beganAtMs,
      cycleMs: this.#parts.cycleMs,
      endedAtMs: endedAtMs === 0 ? undefined : endedAtMs,
      endedRecords,
      ...this.#found,
    };
  }

  /** The age of the last full pass, and how long the current one is overdue if it is late. */
  report(): Pick<NodeReport, 'scrubAgeMs' | 'scrubOverdueMs'> {
    const { env, cycleMs } = this.#parts;
    const sinceMs = env.clock.wallMs() - this.#place.beganAtMs;
    const isLate = !this.#isDone() && sinceMs > cycleMs * SCHEDULE.late;
    return {
      scrubAgeMs: this.#place.endedAtMs === 0 ? undefined : this.#ageSeconds() * 1000,
      scrubOverdueMs: isLate ? sinceMs - cycleMs : undefined,
    };
  }

  start(): void {
    this.#parts.tasks.spawn('scrub', () => this.#run());
  }

  async #run(): Promise<void> {
    const { env, cycleMs, tasks } = this.#parts;
    const { scrubFirstMs, scrubAgainMs } = STORE_LIMITS;
    const onError = (error: unknown): void => {
      if (!(error instanceof KvError)) throw error;
      if (!tasks.isStopping()) env.log.warn('the scrub was interrupted; will retry', { error });
    };
    // Load the positions at once too, so that the status shows them during the delay.
    await this.#resume().catch(onError);
    await tasks.pause(Math.min(scrubFirstMs, cycleMs / 100));
    const loops = new TaskGroup(env.clock, tasks);
    loops.repeat('scrub of records', {
      turn: () => this.#turn(),
      restMs: (restMs) => (restMs instanceof KvError ? scrubAgainMs : restMs),
      onError,
    });
    loops.repeat('scrub of tables', {
      turn: () => this.#checkTables(),
      restMs: (outcome) => (outcome instanceof KvError ? scrubAgainMs : cycleMs),
      onError,
    });
    await loops.idle();
    if (this.#isPlaced) await this.#savePlacesAtStop();
  }

  /**
   * Verifies the files of the index, because reading the records misses filters and the blocks of
   * other keys. The first check also covers what the bounded check at startup left out.
   */
  async #checkTables(): Promise<void> {
    const { recordLog, disk, onTableDamage } = this.#parts;
    let start = this.#pace.begin();
    for await (const table of disk?.checkTables(SHARD_FOLDER) ?? []) {
      // If no rebuild is possible, the corrupt values of a readable table are healed instead.
      if (!table.isReadable || (table.damage !== undefined && recordLog.isRebuildable())) {
        this.#damagedTables.add(table.name);
        onTableDamage?.(damageText(SHARD_FOLDER, table));
      }
      await this.#pace.rest({ sizeBytes: table.bytes, start, minMs: 1 }, this.#parts.tasks.signal);
      if (this.#parts.tasks.isStopping()) return;
      start = this.#pace.begin();
    }
  }

  /** Loads the positions of an earlier run. */
  async #resume(): Promise<void> {
    const saved = await readPlaces(this.#parts.store);
    this.#place = saved?.place ?? this.#place;
    this.#logPass = new LogPass(this.#parts.recordLog, saved?.log);
  }

  /**
   * Saves the position for the next run. If the store has failed, that run resumes from an earlier
   * position.
   */
  async #savePlacesAtStop(): Promise<void> {
    try {
      await this.#savePlaces();
    } catch (error) {
      this.#parts.env.log.debug('could not save the scrub position', { error: expected(error) });
    }
  }

  /**
   * Rechecks known corrupt records and scrubs one page, if due. Returns the delay until the next
   * step, in ms.
   */
  async #turn(): Promise<number> {
    const { env, recordLog, cycleMs } = this.#parts;
    if (!this.#isPlaced) await this.#resume();
    this.#isPlaced = true;
    await this.#recheck();
    const { beganAtMs, endedAtMs } = this.#place;
    const nowMs = env.clock.wallMs();
    if (!this.#isDone()) {
      if (this.#aheadMs() <= 0) await this.#read();
    } else if (endedAtMs > nowMs) {
      // Do not wait for a clock that was set back to catch up.
      this.#place = { ...this.#place, beganAtMs: Math.min(beganAtMs, nowMs), endedAtMs: nowMs };
    } else if (nowMs - beganAtMs >= cycleMs) {
      // A pass that fell due while the node was down starts behind its schedule.
      const dueMs = Math.max(beganAtMs + cycleMs, endedAtMs, nowMs - cycleMs);
      this.#place = placeAtStart(Math.min(nowMs, dueMs), this.#place);
      this.#logPass = new LogPass(recordLog);
    }
    if (this.#isDone() || this.#isNoteDue()) await this.#savePlaces();
    const restMs = this.#isDone() ? beganAtMs + cycleMs - nowMs : this.#aheadMs();
    return Math.min(Math.max(1, restMs), STORE_LIMITS.scrubAgainMs);
  }

  /** Reads a page of the index or of the log, whichever is behind. */
  async #read(): Promise<void> {
    const { next } = this.#place;
    const pass = this.#logPass;
    const isIndexDue =
      next !== undefined && (pass.isDone || this.#indexProgress() <= pass.progress);
    const suspects = await (isIndexDue ? this.#readIndex(next) : this.#readLog());
    const end = { endedAtMs: this.#parts.env.clock.wallMs(), endedRecords: this.#place.records };
    // A new object also marks the position in the log as unsaved.
    this.#place = { ...this.#place, ...(this.#isDone() ? end : {}) };
    for (const key of suspects)
      if (!this.#parts.tasks.isStopping()) await this.#heal(decodeDataKey(key), true);
  }

  async #readLog(): Promise<readonly Uint8Array[]> {
    const page = await this.#pace.work(this.#parts.tasks.signal, () => this.#logPass.read());
    this.#metrics.bytes.inc(page.sizeBytes);
    return page.suspects;
  }

  async #readIndex(from: Uint8Array): Promise<readonly Uint8Array[]> {
    const { store, recordLog } = this.#parts;
    const range = { gte: from, lt: DATA_KEYS.lt, limit: this.#pace.step(this.#limit) };
    try {
      const page = await this.#pace.work(this.#parts.tasks.signal, async () => {
        const { entries, ...read } = await pageOf(
          store.scanHeads(range),
          range,
          STORE_LIMITS.scrubPageBytes,
        );
        const corrupt = entries.filter(({ key, head }) => decodeHead(key, head) === 'corrupt');
        return { records: entries.length, corrupt: corrupt.map(({ key }) => key), ...read };
      });
      this.#limit = Math.min(2 * this.#limit, PAGE_RECORDS);
      this.#metrics.records.inc(page.records);
      this.#metrics.bytes.inc(page.sizeBytes);
      this.#found.records += page.records;
      const records = this.#place.records + page.records;
      this.#place = { ...this.#place, records, next: page.next };
      return page.corrupt;
    } catch (error) {
      if (!(error instanceof StoreDamage)) throw error;
      if (recordLog.isRebuildable()) {
        recordLog.reportIndexDamage(error.message);
        throw error;
      }
      if (this.#limit === 1) await this.#skip(from, error);
      this.#limit = this.#limit === 1 ? PAGE_RECORDS : Math.ceil(this.#limit / 8);
      return [];
    }
  }

  #currentPace(): Pace {
    const { cycleMs, sizeBytes } = this.#parts;
    const needed = sizeBytes() / (cycleMs / 1000);
    const lateness = -this.#aheadMs() / (cycleMs * SCHEDULE.urgent);
    return {
      stepDivisor: lateness < 1 ? PACE.scrub.stepDivisor : 1,
      work: PACE.scrub.work,
      urgency: lateness,
      bytesPerSecond: Math.max(PACE.scrub.bytesPerSecond, CATCH_UP * needed),
    };
  }

  /** Heals a record only if it is still corrupt, because it may have been overwritten. */
  async #heal(copy: DataKey, isNew: boolean): Promise<void> {
    const { env, store, heal } = this.#parts;
    const name = keyName(copy);
    const deadlineMs = env.clock.monotonicMs() + STORE_LIMITS.backgroundSwapMs;
    const { kind } = await readCopy(store, copy, deadlineMs);
    if (kind === 'found' || kind === 'missing') this.#pending.delete(name);
    if (kind !== 'corrupt') return;
    if (isNew && !this.#pending.has(name)) {
      this.#found.rotten += 1;
      this.#metrics.corrupt.inc();
    }
    if (this.#pending.size < STORE_LIMITS.scrubMaxPending) this.#pending.set(name, copy);
    heal(copy);
    await pause(env.clock, HEAL_STEP_MS, this.#parts.tasks.signal);
  }

  async #recheck(): Promise<void> {
    const nowMs = this.#parts.env.clock.monotonicMs();
    if (nowMs - this.#checkedMs < STORE_LIMITS.scrubAgainMs) return;
    this.#checkedMs = nowMs;
    for (const copy of [...this.#pending.values()]) {
      if (this.#parts.tasks.isStopping()) return;
      await this.#heal(copy, false);
    }
  }

  /**
   * Skips an unreadable region. Its contents are unknown, so the watermarks of its slots are reset.
   */
  async #skip(from: Uint8Array, error: StoreDamage): Promise<void> {
    const { events, store } = this.#parts;
    const { slots, next } = await unreadablePart(store, from, this.#parts.namespaces());
    this.#found.unreadable += 1;
    this.#metrics.unreadable.inc();
    events.emit({
      kind: 'store',
      severity: 'bad',
      message: `part of the store is unreadable (${midSentence(error.message)}): replace this node, or restart it with --accept-loss`,
    });
    for (const { namespace, ...run } of slots) await store.watermarks.resetRun(namespace, run);
    this.#place = { ...this.#place, next };
  }

  #isDone(): boolean {
    return this.#place.next === undefined && this.#logPass.isDone;
  }

  /** The fraction of the pass that is done. */
  #progress(): number {
    return Math.min(this.#indexProgress(), this.#logPass.progress);
  }

  /** Each namespace is a part of the index in proportion to its keys, or an equal part until all are counted. */
  #indexProgress(): number {
    const { next } = this.#place;
    if (next === undefined) return 1;
    if (next.length < DATA_KEY_HEADER) return 0;
    const { namespace, token } = decodeDataKey(next);
    // The position may be in a dropped namespace, which is no longer listed.
    const ids = [namespace, ...this.#parts.namespaces().filter((id) => id !== namespace)];
    const keys = ids.map((id) => this.#parts.keysOf?.(id));
    const isCounted = !keys.includes(undefined);
    let done = 0;
    let total = 0;
    for (const [at, id] of ids.entries()) {
      const weight = 1 + (isCounted ? (keys[at] ?? 0) : 0);
      total += weight;
      if (id <= namespace) done += weight * (id < namespace ? 1 : token / RING_SIZE);
    }
    return done / total;
  }

  /** How far the scrub is ahead of the schedule that spreads it over the cycle. */
  #aheadMs(): number {
    const { beganAtMs } = this.#place;
    const sinceMs = this.#parts.env.clock.wallMs() - beganAtMs;
    // Do not wait for a clock that was set back to catch up.
    if (sinceMs < 0) this.#place = { ...this.#place, beganAtMs: beganAtMs + sinceMs };
    return this.#progress() * this.#parts.cycleMs * SCHEDULE.end - Math.max(0, sinceMs);
  }

  #isNoteDue(): boolean {
    return this.#parts.env.clock.monotonicMs() - this.#notedMs >= STORE_LIMITS.scrubNoteMs;
  }

  async #savePlaces(): Promise<void> {
    const { env, store } = this.#parts;
    if (this.#notedPlace === this.#place) return;
    this.#notedMs = env.clock.monotonicMs();
    const deadlineMs = this.#notedMs + STORE_LIMITS.backgroundSwapMs;
    const operations = placeOperations(this.#place, this.#logPass.place);
    const place = this.#place;
    const outcome = await writeSystemKeys(store, {
      operations,
      priority: 'background',
      deadlineMs,
    });
    if (outcome.kind === 'failed') throw outcome.error;
    if (outcome.kind === 'written') this.#notedPlace = place;
  }

  #ageSeconds(): number {
    const { endedAtMs } = this.#place;
    if (endedAtMs === 0) return -1;
    // The clock may have been set back since.
    return Math.max(0, this.#parts.env.clock.wallMs() - endedAtMs) / 1000;
  }
}

function keyName({ namespace, key }: DataKey): string {
  return `${namespace} ${key.toHex()}`;
}

interface ScrubMetrics {
  readonly records: Counter;
  readonly bytes: Counter;
  readonly corrupt: Counter;
  readonly unreadable: Counter;
}

/**
 * Registers the scrub metrics of one shard. `ageSeconds` returns the time since the last full pass
 * ended.
 */
function scrubMetrics(metrics: Metrics, ageSeconds: () => number): ScrubMetrics {
  const counter = (name: string, help: string): Counter => metrics.counter({ name, help });
  metrics.gaugeFrom(
    {
      name: 'kv_store_scrub_age_seconds',
      help: 'Time since the last full scrub finished, or -1 if none has.',
    },
    ageSeconds,
  );
  return {
    records: counter('kv_store_scrubbed_records_total', 'Records checked by the scrub.'),
    bytes: counter('kv_store_scrubbed_bytes_total', 'Bytes checked by the scrub.'),
    corrupt: counter(
      'kv_store_scrub_rotten_total',
      'Corrupt records found by the scrub. They are healed from other replicas.',
    ),
    unreadable: counter(
      'kv_store_scrub_unreadable_total',
      'Regions of the store that the scrub could not read.',
    ),
  };
}

/** Maximum records per page. */
const PAGE_RECORDS = 512;
