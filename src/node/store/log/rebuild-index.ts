import { decodeRecordHead } from '../../../core/version/record-codec.js';
import type { NodeEnv } from '../../../env/env.js';
import type { BatchOperation, Storage } from '../../../env/storage.js';
import { StoreDamage } from '../../../env/store-damage.js';
import { equalBytes } from '../../../stdx/bytes.js';
import { formatDuration } from '../../../stdx/duration.js';
import { entriesOfRecord } from '../indexes/record-indexes.js';
import { applyOperation } from './apply-operation.js';
import { CarriedKeys } from './carried-keys.js';
import { frameEntries, logBytesOf, type Frame, type Origin } from './frame.js';
import { IndexBatch } from './index-batch.js';
import { decodeIndexEntry, headOf, type IndexEntry } from './index-entry.js';
import { walkLog, type SegmentFiles } from './log-walk.js';
import {
  decodeGap,
  decodeSegments,
  GAP_KEY,
  isOwnKey,
  SEGMENTS_KEY,
  WHOLE_KEY,
} from './own-keys.js';
import { isDataKey, isRecordKey, isSystemKey, RECORD_RANGES } from './record-keys.js';
import type { LogEnd } from './record-log.js';
import { SegmentReader } from './segment-reader.js';
import { SegmentTable, type Segment } from './segment-table.js';
import { SEGMENT_HEADER } from './segment.js';

export interface RebuildParts {
  readonly env: Pick<NodeEnv, 'clock' | 'log'>;
  /** An empty index, or the remains of an interrupted rebuild. */
  readonly index: Storage;
  readonly segments: SegmentFiles;
  /** Whether to skip missing or damaged data. */
  readonly acceptsLoss?: boolean | undefined;
}

export interface RebuiltIndex {
  readonly table: SegmentTable;
  readonly end: LogEnd;
}

const PROGRESS_MS = 5_000;
const REMOVALS_AT_ONCE = 256;

/**
 * The newest non-empty segment. Its first frame holds the state that is not moved out of older
 * segments.
 */
interface Newest {
  readonly first: Frame;
  /** The older segments that are needed, with their lengths. */
  readonly older: SegmentTable;
}

/**
 * Rebuilds a store's index from its log alone. An interrupted rebuild starts over.
 * @throws StoreDamage when part of the log is missing or damaged, or some records are not in the
 * log
 */
export async function rebuildIndex(parts: RebuildParts): Promise<RebuiltIndex> {
  const { segments } = parts;
  const newest = await findNewest(segments, parts.acceptsLoss);
  const rebuild = new Rebuild(parts, newest);
  for (const sealed of newest.older.all()) await rebuild.addSegment(sealed);
  const { segment, number } = newest.first;
  const from = { segment, position: SEGMENT_HEADER, number: number - 1 };
  const end = await walkLog(segments, from, {
    knownNumber: 0,
    acceptsLoss: parts.acceptsLoss,
    entered: () => undefined,
    apply: (frame, reader) => rebuild.add(frame, reader),
  });
  return { table: await rebuild.finish(), end };
}

/** @throws StoreDamage when the log has no segment table or does not hold all records */
export async function findNewest(segments: SegmentFiles, acceptsLoss = false): Promise<Newest> {
  for (const number of [...segments.lengths.keys()].sort((a, b) => b - a)) {
    const reader = await segments.open(number);
    const first = await reader?.frameAt(SEGMENT_HEADER);
    if (reader === undefined || first === undefined) continue;
    const older = acceptsLoss ? await allBefore(segments, number) : segmentsIn(first);
    older.drop(number);
    const { dropped, isWhole, gapBefore } = await notesIn(reader);
    // The drop of a file that still exists may be in a torn frame; the replay decides.
    for (const one of dropped) if (!segments.lengths.has(one)) older.drop(one);
    if (!acceptsLoss && !isWhole) throw new StoreDamage('Some records were not in the log yet');
    if (!acceptsLoss && older.all().some((one) => one.number < gapBefore))
      throw new StoreDamage(`The log has lost frames before segment ${gapBefore}`);
    return { first, older };
  }
  throw new StoreDamage('The log is empty');
}

/** Lists the older segments that exist on disk, ignoring the stored segment table. */
async function allBefore(segments: SegmentFiles, newest: number): Promise<SegmentTable> {
  const table = new SegmentTable();
  for (const [number, bytes] of segments.lengths) {
    const reader = number < newest ? await segments.open(number) : undefined;
    if (reader !== undefined) table.add(reader.id, bytes);
  }
  return table;
}

function segmentsIn(first: Frame): SegmentTable {
  for (const { operation } of frameEntries(first)) {
    if (operation.kind !== 'put-raw' || !equalBytes(operation.key, SEGMENTS_KEY)) continue;
    const segments = decodeSegments(operation.value);
    if (segments !== undefined) return segments;
  }
  throw new StoreDamage('The log has no valid segment table');
}

/** Log-wide state read from the newest segment. */
interface LogNotes {
  readonly dropped: readonly number[];
  readonly isWhole: boolean;
  readonly gapBefore: number;
}

async function notesIn(reader: SegmentReader): Promise<LogNotes> {
  const dropped: number[] = [];
  const carried = new CarriedKeys();
  for await (const frame of reader.frames(0)) {
    if (typeof frame === 'number') break;
    for (const { operation } of frameEntries(frame))
      if (operation.kind === 'drop') dropped.push(operation.segment);
      else carried.apply(operation);
  }
  const isWhole = carried.get(WHOLE_KEY) !== undefined;
  return { dropped, isWhole, gapBefore: decodeGap(carried.get(GAP_KEY)) };
}

class Rebuild {
  readonly #parts: RebuildParts;
  readonly #newest: Newest;
  readonly #table = new SegmentTable();
  readonly #batch: IndexBatch;
  readonly #progress: Progress;
  readonly #removals: { readonly key: Uint8Array; readonly origin: Origin }[] = [];

  constructor(parts: RebuildParts, newest: Newest) {
    this.#parts = parts;
    this.#newest = newest;
    this.#batch = new IndexBatch(parts.index);
    const newestBytes = parts.segments.lengthOf(newest.first.segment);
    this.#progress = new Progress(
      parts.env,
      'step 1 of 2',
      newest.older.totals.bytes + newestBytes,
    );
  }

  /** Adds a sealed segment. Its header is not needed: the table has its seed. @throws StoreDamage */
  async addSegment(sealed: Segment): Promise<void> {
    const { segments, acceptsLoss = false } = this.#parts;
    const { number, bytes } = sealed;
    if (!segments.lengths.has(number))
      throw new StoreDamage(`Segment ${number} of the log is missing`);
    const reader = new SegmentReader(segments.files, sealed, { bytes, skipsBadBlocks: true });
    for await (const frame of reader.frames(segments.keyFileLengths.get(number) ?? 0)) {
      if (typeof frame !== 'number') await this.add(frame, reader);
      else if (!acceptsLoss)
        throw new StoreDamage(`Segment ${number} of the log is damaged at ${frame}`);
    }
  }

  async add(frame: Frame, reader: SegmentReader): Promise<void> {
    const { segment, position, end } = frame;
    if (this.#table.get(segment) === undefined)
      this.#table.add({ number: segment, seed: frame.seed }, SEGMENT_HEADER);
    this.#table.set(segment, 'bytes', end);
    for (const entry of await reader.entriesOf(frame)) {
      const { operation } = entry;
      const operationOfIndex = applyOperation(this.#table, segment, entry);
      if (operation.kind === 'carried') this.#removals.push(operation);
      else if (operationOfIndex !== undefined && this.#isWanted(operationOfIndex.key, segment))
        this.#batch.add(operationOfIndex);
    }
    if (this.#batch.isFull) await this.#batch.write();
    if (this.#removals.length >= REMOVALS_AT_ONCE) await this.#applyRemovals();
    this.#progress.add(end - position);
  }

  /**
   * Whether to restore a key. System keys come only from the newest segment, which has them all, so
   * older state cannot return. Other non-record keys are derived from the records.
   */
  #isWanted(key: Uint8Array, segment: number): boolean {
    if (isRecordKey(key)) return true;
    return segment === this.#newest.first.segment && (isSystemKey(key) || isOwnKey(key));
  }

  /** A carried removal applies only to records before its origin: the key may have been written again. */
  async #applyRemovals(): Promise<void> {
    const removals = this.#removals.splice(0);
    await this.#batch.write();
    const held = await this.#parts.index.getMany(removals.map(({ key }) => key));
    for (const [at, { key, origin }] of removals.entries()) {
      const place = held[at] && decodeIndexEntry(key, held[at])?.place;
      if (place !== undefined && isBefore(place, origin)) this.#batch.add({ type: 'del', key });
    }
  }

  /** Counts the live bytes of each segment, and fills the expiry and tombstone indexes. */
  async finish(): Promise<SegmentTable> {
    await this.#applyRemovals();
    await this.#batch.write();
    const progress = new Progress(this.#parts.env, 'step 2 of 2', this.#table.totals.liveBytes);
    for (const { number } of this.#table.all()) this.#table.set(number, 'liveBytes', 0);
    for (const range of RECORD_RANGES)
      for await (const { key, value } of this.#parts.index.iterate(range)) {
        const entry = decodeIndexEntry(key, value);
        if (entry === undefined) continue;
        const bytes = logBytesOf(key, entry.place);
        this.#table.count(entry.place.segment, 'liveBytes', bytes);
        progress.add(bytes);
        if (isDataKey(key)) for (const one of entriesOfEntry(key, entry)) this.#batch.add(one);
        if (this.#batch.isFull) await this.#batch.write();
      }
    await this.#batch.write();
    return this.#table;
  }
}

/** Logs the progress of a rebuild step, with an estimate of the time left. */
class Progress {
  readonly #env: RebuildParts['env'];
  readonly #step: string;
  readonly #totalBytes: number;
  readonly #startMs: number;
  #loggedMs: number;
  #bytes = 0;

  constructor(env: RebuildParts['env'], step: string, totalBytes: number) {
    this.#env = env;
    this.#step = step;
    this.#totalBytes = totalBytes;
    this.#startMs = this.#loggedMs = env.clock.monotonicMs();
  }

  add(bytes: number): void {
    this.#bytes += bytes;
    const nowMs = this.#env.clock.monotonicMs();
    if (nowMs - this.#loggedMs < PROGRESS_MS) return;
    this.#loggedMs = nowMs;
    const share = this.#bytes / Math.max(this.#bytes, this.#totalBytes);
    const left = formatDuration(((nowMs - this.#startMs) * (1 - share)) / share);
    const percent = Math.floor(share * 100);
    this.#env.log.info(`rebuilding the index, ${this.#step}: ${percent} %, ${left} left`);
  }
}

function isBefore(a: Origin, b: Origin): boolean {
  return a.segment === b.segment ? a.position < b.position : a.segment < b.segment;
}

function entriesOfEntry(
  dataKey: Uint8Array,
  { place, value }: IndexEntry,
): readonly BatchOperation[] {
  const head = place.head ?? (value && headOf(value));
  if (head === undefined) return [];
  const after = decodeRecordHead(head, place.length);
  return after === 'unknown-format' ? [] : entriesOfRecord({ dataKey, before: undefined, after });
}
