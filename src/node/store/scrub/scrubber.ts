import { KvError } from '../../../core/errors.js';
import { RING_SIZE } from '../../../core/ring/token.js';
import { STORE_LIMITS } from '../../../core/store-limits.js';
import {
  DATA_KEY_HEADER,
  DATA_KEYS,
  decodeDataKey,
  type DataKey,
} from '../../../core/version/data-key.js';
import { decodeRecord } from '../../../core/version/record-codec.js';
import type { ScrubView } from '../../../core/views/storage-views.js';
import type { NodeEnv } from '../../../env/env.js';
import type { Counter, Metrics } from '../../../env/metrics.js';
import { pause } from '../../../env/pause.js';
import type { BatchOperation } from '../../../env/storage.js';
import { StoreDamage } from '../../../env/store-damage.js';
import { concatBytes, readU48be, toHex, writeU48be } from '../../../stdx/bytes.js';
import { midSentence } from '../../../stdx/wording.js';
import type { EventSink } from '../../services.js';
import {
  keyAfter,
  readCopy,
  takeEntries,
  writeBeside,
  type BackgroundStore,
} from '../background-store.js';
import { Pace } from '../pace.js';
import type { PurgeWatermarks } from '../purge-watermarks.js';
import { SCRUB_KEY, seal, unseal } from '../system-keys.js';
import { unreadablePart } from './unreadable-part.js';

export interface ScrubberParts {
  readonly env: Pick<NodeEnv, 'clock' | 'log' | 'metrics'>;
  readonly store: BackgroundStore & { readonly watermarks: Pick<PurgeWatermarks, 'resetRun'> };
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
 * Slowly reads every record and heals corrupt ones before too many replicas of a record are
 * affected. Corruption in rarely read records would otherwise go unnoticed. The scrub is throttled
 * by time and bytes, spreads its work over a cycle, and resumes after a restart.
 */
export class Scrubber {
  readonly #parts: ScrubberParts;
  readonly #metrics: ScrubMetrics;
  readonly #pace: Pace;
  readonly #abort = new AbortController();
  readonly #owed = new Map<string, DataKey>();
  readonly #found = { records: 0, rotten: 0, unreadable: 0 };
  #place: ScrubPlace;
  /** Records in the next page. It shrinks after an unreadable page, to locate the damage. */
  #limit = PAGE_RECORDS;
  #notedMs = 0;
  #notedPlace: ScrubPlace | undefined;
  #lookedMs = 0;
  #running: Promise<void> | undefined;

  constructor(parts: ScrubberParts) {
    const { clock, metrics } = parts.env;
    this.#parts = parts;
    this.#place = placeAtStart(clock.wallMs());
    this.#metrics = scrubMetrics(metrics, () => this.#ageSeconds());
    this.#pace = new Pace(clock, {
      restsPerWork: STORE_LIMITS.scrubRestsPerWork,
      bytesPerSecond: STORE_LIMITS.scrubBytesPerSecond,
    });
  }

  start(): void {
    this.#running ??= this.#run();
  }

  /** Resolves when all work in progress has stopped. */
  async stop(): Promise<void> {
    this.#abort.abort();
    await this.#running;
  }

  /** Queues a record to be checked ahead of the scan, and healed if it is corrupt. */
  suspect(copy: DataKey): void {
    if (this.#owed.size < STORE_LIMITS.scrubOwed) this.#owed.set(keyName(copy), copy);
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

  async #run(): Promise<void> {
    const { env, store, cycleMs } = this.#parts;
    const { signal } = this.#abort;
    await pause(env.clock, Math.min(STORE_LIMITS.scrubFirstMs, cycleMs / 100), signal);
    let isPlaced = false;
    while (!signal.aborted) {
      let restMs: number = STORE_LIMITS.scrubAgainMs;
      try {
        if (!isPlaced) this.#place = (await readPlace(store)) ?? this.#place;
        isPlaced = true;
        restMs = await this.#turn();
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        if (!this.#abort.signal.aborted)
          env.log.warn('the scrub was interrupted; will retry', { error });
      }
      await pause(env.clock, restMs, signal);
    }
    if (isPlaced) await this.#end();
  }

  /**
   * Saves the position for the next run. If the store has failed, that run resumes from an earlier
   * position.
   */
  async #end(): Promise<void> {
    try {
      await this.#note();
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      this.#parts.env.log.debug('could not save the scrub position', { error });
    }
  }

  /**
   * Rechecks known corrupt records and scrubs one page, if due. Returns the delay until the next
   * step, in ms.
   */
  async #turn(): Promise<number> {
    const { clock } = this.#parts.env;
    await this.#lookAgain();
    const { next } = this.#place;
    if (next !== undefined) {
      if (this.#aheadMs() <= 0) await this.#read(next);
    } else if (clock.wallMs() - this.#place.beganAtMs >= this.#parts.cycleMs) {
      this.#place = placeAtStart(clock.wallMs(), this.#place);
    }
    if (this.#place.next === undefined || this.#isNoteDue()) await this.#note();
    return Math.min(Math.max(1, this.#aheadMs()), STORE_LIMITS.scrubAgainMs);
  }

  async #read(from: Uint8Array): Promise<void> {
    const { env, store } = this.#parts;
    const { signal } = this.#abort;
    try {
      const page = await this.#pace.work(signal, () => scrubPage(store, from, this.#limit));
      this.#limit = Math.min(2 * this.#limit, PAGE_RECORDS);
      this.#metrics.records.inc(page.records);
      this.#metrics.bytes.inc(page.sizeBytes);
      this.#found.records += page.records;
      const records = this.#place.records + page.records;
      const ended = { endedAtMs: env.clock.wallMs(), endedRecords: records };
      const end = page.next === undefined ? ended : {};
      this.#place = { ...this.#place, ...end, records, next: page.next };
      for (const copy of page.rotten) await this.#heal(copy, true);
    } catch (error) {
      if (!(error instanceof StoreDamage)) throw error;
      if (this.#limit === 1) await this.#skip(from, error);
      this.#limit = this.#limit === 1 ? PAGE_RECORDS : Math.ceil(this.#limit / 8);
    }
  }

  /** Heals a record only if it is still corrupt, because it may have been overwritten. */
  async #heal(copy: DataKey, isNew: boolean): Promise<void> {
    const { env, store, heal } = this.#parts;
    const name = keyName(copy);
    const deadlineMs = env.clock.monotonicMs() + STORE_LIMITS.backgroundSwapMs;
    const { kind } = await readCopy(store, copy, deadlineMs);
    if (kind === 'found' || kind === 'missing') this.#owed.delete(name);
    if (kind !== 'corrupt') return;
    if (isNew && !this.#owed.has(name)) {
      this.#found.rotten += 1;
      this.#metrics.rotten.inc();
    }
    if (this.#owed.size < STORE_LIMITS.scrubOwed) this.#owed.set(name, copy);
    heal(copy);
    await pause(env.clock, HEAL_STEP_MS, this.#abort.signal);
  }

  async #lookAgain(): Promise<void> {
    const nowMs = this.#parts.env.clock.monotonicMs();
    if (nowMs - this.#lookedMs < STORE_LIMITS.scrubAgainMs) return;
    this.#lookedMs = nowMs;
    for (const copy of [...this.#owed.values()]) {
      if (this.#abort.signal.aborted) return;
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
    const endedAtMs = this.#parts.env.clock.wallMs();
    const end = next === undefined ? { endedAtMs, endedRecords: this.#place.records } : {};
    this.#place = { ...this.#place, ...end, next };
  }

  /** The fraction of the pass that is done. Each namespace is an equal part of it. */
  #progress(): number {
    const { next } = this.#place;
    if (next === undefined) return 1;
    if (next.length < DATA_KEY_HEADER) return 0;
    const { namespace, token } = decodeDataKey(next);
    // The position may be in a dropped namespace, which is no longer listed.
    const others = this.#parts.namespaces().filter((id) => id !== namespace);
    const done = others.filter((id) => id < namespace).length;
    return (done + token / RING_SIZE) / (others.length + 1);
  }

  /** How far the scrub is ahead of the schedule that spreads it over the cycle. */
  #aheadMs(): number {
    const { beganAtMs } = this.#place;
    const sinceMs = this.#parts.env.clock.wallMs() - beganAtMs;
    // Do not wait for a clock that was set back to catch up.
    if (sinceMs < 0) this.#place = { ...this.#place, beganAtMs: beganAtMs + sinceMs };
    return this.#progress() * this.#parts.cycleMs - Math.max(0, sinceMs);
  }

  #isNoteDue(): boolean {
    return this.#parts.env.clock.monotonicMs() - this.#notedMs >= STORE_LIMITS.scrubNoteMs;
  }

  async #note(): Promise<void> {
    const { env, store } = this.#parts;
    if (this.#notedPlace === this.#place) return;
    this.#notedMs = env.clock.monotonicMs();
    const deadlineMs = this.#notedMs + STORE_LIMITS.backgroundSwapMs;
    const operations = [placeOperation(this.#place)];
    const place = this.#place;
    const outcome = await writeBeside(store, { operations, priority: 'background', deadlineMs });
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
  return `${namespace} ${toHex(key)}`;
}

interface ScrubMetrics {
  readonly records: Counter;
  readonly bytes: Counter;
  readonly rotten: Counter;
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
    rotten: counter(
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

interface ScrubbedPage {
  readonly records: number;
  readonly sizeBytes: number;
  /** Records that failed their checksum. */
  readonly rotten: readonly DataKey[];
  /** The start of the next page, or undefined after the last record. */
  readonly next: Uint8Array | undefined;
}

/**
 * Reads up to `limit` records starting at `from`, and lists the corrupt ones.
 * @throws KvError, or StoreDamage when part of the range is unreadable
 */
async function scrubPage(
  store: Pick<BackgroundStore, 'scan'>,
  from: Uint8Array,
  limit: number,
): Promise<ScrubbedPage> {
  const rotten: DataKey[] = [];
  let records = 0;
  let sizeBytes = 0;
  let last: Uint8Array | undefined;
  for await (const { key, value } of store.scan({ ...DATA_KEYS, gte: from, limit })) {
    last = key;
    records += 1;
    sizeBytes += key.length + value.length;
    if (decodeRecord(key, value) === 'corrupt') rotten.push(decodeDataKey(key));
    if (sizeBytes >= STORE_LIMITS.scrubPageBytes) break;
  }
  const isFull = records === limit || sizeBytes >= STORE_LIMITS.scrubPageBytes;
  return { records, sizeBytes, rotten, next: isFull && last ? keyAfter(last) : undefined };
}

/** The scrub's position in its pass over all records. */
interface ScrubPlace {
  /** The next key to read, or undefined when the pass is complete. */
  readonly next: Uint8Array | undefined;
  readonly beganAtMs: number;
  readonly records: number;
  /** The end time and record count of the last full pass. Both are 0 until one finishes. */
  readonly endedAtMs: number;
  readonly endedRecords: number;
}

const FIGURES = ['beganAtMs', 'records', 'endedAtMs', 'endedRecords'] as const;
const HEADER = FIGURES.length * 6;

/** Returns the starting position of a pass, keeping the results of the previous one. */
function placeAtStart(
  beganAtMs: number,
  last: Pick<ScrubPlace, 'endedAtMs' | 'endedRecords'> = { endedAtMs: 0, endedRecords: 0 },
): ScrubPlace {
  const { endedAtMs, endedRecords } = last;
  return { next: DATA_KEYS.gte, beganAtMs, records: 0, endedAtMs, endedRecords };
}

/**
 * Returns the operation that stores a position: four u48be, then the next key, which is empty at
 * the end of a pass.
 */
function placeOperation(place: ScrubPlace): BatchOperation {
  const header = new Uint8Array(HEADER);
  for (const [i, figure] of FIGURES.entries()) writeU48be(header, 6 * i, place[figure]);
  const body = concatBytes(header, place.next ?? new Uint8Array(0));
  return { type: 'put', key: SCRUB_KEY, value: seal(SCRUB_KEY, body) };
}

/** Reads the position saved by an earlier run. Returns undefined if it is missing or damaged. */
async function readPlace(store: Pick<BackgroundStore, 'scan'>): Promise<ScrubPlace | undefined> {
  const range = { gte: SCRUB_KEY, lt: keyAfter(SCRUB_KEY), limit: 1 };
  const [entry] = await takeEntries(store, range);
  const body = entry && unseal(SCRUB_KEY, entry.value);
  if (body === undefined || body.length < HEADER) return undefined;
  const [beganAtMs = 0, records = 0, endedAtMs = 0, endedRecords = 0] = FIGURES.map((_, i) =>
    readU48be(body, 6 * i),
  );
  const next = body.length === HEADER ? undefined : body.slice(HEADER);
  return { next, beganAtMs, records, endedAtMs, endedRecords };
}
