import { KvError } from '../../core/errors.js';
import { leavesIn, splitRuns } from '../../core/hash-tree/leaf-runs.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { NamespaceSlots } from '../../core/repair/slot-map.js';
import { SLOT_SIZE } from '../../core/ring/token.js';
import { tokenOfData } from '../../core/version/data-key.js';
import { decodeRecordHead } from '../../core/version/record-codec.js';
import type { OrderedPage, OrderedRead, WantedRecords } from '../../env/ordered-read.js';
import type { KeyBounds, LogFolder, PageEntry, Storage, StorageEntry } from '../../env/storage.js';
import { compareBytes, copyBytes } from '../../stdx/bytes.js';
import { dataOfSlots } from '../data-range.js';
import { pageOf, type WalkedPage } from '../walk.js';
import { frameEntries } from './frame.js';
import { plainLength, type Place } from './index-entry.js';
import { isDataKey } from './record-keys.js';
import { SegmentReader } from './segment-reader.js';
import type { Segment, SegmentTable } from './segment-table.js';
import { lengthOf, valueOrPlace, ValueReader } from './value-reader.js';

export interface LogOrderParts {
  readonly files: Pick<LogFolder, 'read' | 'readInto'>;
  readonly index: Pick<Storage, 'get' | 'iterate'>;
  readonly table: Pick<SegmentTable, 'all' | 'get' | 'totals'>;
  /** The bytes that the collector has moved so far. */
  readonly movedBytes: () => number;
  readonly onScanError: (error: unknown) => void;
}

/** One mark stands for this many bytes of a segment, in which only one value of that length can start. */
const MARK_BYTES = 256;
/** Each namespace is sampled at `places` places. The samples of all are thinned out to `max`. */
const SAMPLE = { places: 8, entries: 32, max: 512 };
/** What work counts for in a page's bytes: an index entry, and a byte of the log that is passed over. */
const COST = { entry: 128, logByte: 1 / 16 };
const NO_BYTES = new Uint8Array(0);

type LogPosition = Pick<Place, 'segment' | 'position'>;

/** A record, and the place of its value if that is read in the log's order. */
interface Sample {
  readonly key: Uint8Array;
  readonly place: LogPosition | undefined;
}

/** A segment as it was when its marking began, with a bit for each value to return. */
interface MarkedSegment extends Pick<Segment, 'number' | 'seed' | 'bytes'> {
  marks: Uint8Array | undefined;
}

type Steps = AsyncGenerator<void, void, undefined>;

/**
 * Reads the records of some slots in the order of the log (docs/internals/adr/0048-sources-read-their-log-in-order.md).
 *
 * It scans the index to mark where their values start, and then reads the marked segments. So it returns only
 * records that were live at some time after it began, and needs no lookups. The values that cannot be marked
 * follow in key order. A record that is written or moved meanwhile may be missed, or returned twice.
 */
export class LogOrderRead implements OrderedRead {
  readonly namespaces: readonly number[];
  readonly samples: readonly Uint8Array[];
  readonly #parts: LogOrderParts;
  readonly #samples: readonly Sample[];
  readonly #ranges: readonly KeyBounds[];
  readonly #windowBytes: number;
  #steps: Steps | undefined;
  #page = new OpenPage(0);
  /** False once a scan of the index has found only values that can be marked. */
  #hasUnmarked = true;
  #hasFailed = false;

  private constructor(
    parts: LogOrderParts,
    { slots, windowBytes }: WantedRecords,
    samples: Sample[],
  ) {
    const every = Math.ceil(samples.length / SAMPLE.max);
    this.#parts = parts;
    this.#windowBytes = windowBytes;
    this.#samples = samples.sort(compareSamples).filter((_, at) => at % every === 0);
    this.#ranges = slots
      .flatMap(({ namespace, runs }) => runs.map((run) => dataOfSlots(namespace, run)))
      .sort((a, b) => compareBytes(a.gte, b.gte));
    this.namespaces = slots.map(({ namespace }) => namespace);
    this.samples = this.#samples.map(({ key }) => key);
  }

  /** Returns undefined if reads by key cost less, judging by a sample of the index. @throws KvError */
  static async open(
    parts: LogOrderParts,
    wanted: WantedRecords,
  ): Promise<LogOrderRead | undefined> {
    const covered: NamespaceSlots[] = [];
    const samples: Sample[] = [];
    let records = 0;
    for (const slots of wanted.slots) {
      const found = await sampleOf(parts, slots);
      if (found.records === 0) continue;
      covered.push(slots);
      samples.push(...found.samples);
      records += found.records;
    }
    const isWorthwhile =
      records > 0 && parts.table.totals.bytes <= records * wanted.logBytesPerRecord;
    return isWorthwhile
      ? new LogOrderRead(parts, { ...wanted, slots: covered }, samples)
      : undefined;
  }

  async next(maxBytes: number, held: number): Promise<OrderedPage> {
    const { files, index } = this.#parts;
    // A generator that has thrown looks finished.
    if (this.#hasFailed) throw new KvError('KV_NOT_READY', 'an earlier read of the log failed');
    this.#hasFailed = true;
    const page = (this.#page = new OpenPage(maxBytes));
    const { done } = await (this.#steps ??= this.#read(this.#samples[held - 1])).next();
    const values = new ValueReader({ files, current: (key) => index.get(key) });
    const entries = page.entries.concat(await values.entries(page.indexed, true));
    this.#hasFailed = false;
    this.#page = new OpenPage(0);
    return { entries, isLast: done === true };
  }

  async *#read(start: Sample | undefined): Steps {
    if (start !== undefined && start.place === undefined) {
      yield* this.#readUnmarked(start.key);
      return;
    }
    const movedBytes = this.#parts.movedBytes();
    const end = yield* this.#readLog(start?.place ?? { segment: 0, position: 0 });
    // The collector may have moved records from ahead of the read to behind its end.
    if (this.#parts.movedBytes() > movedBytes) yield* this.#readLog(end);
    if (this.#hasUnmarked) yield* this.#readUnmarked(NO_BYTES);
  }

  /** Reads up to the present end of the log, window by window, and returns that end. */
  async *#readLog(start: LogPosition): AsyncGenerator<void, LogPosition, undefined> {
    const left = this.#parts.table
      .all()
      .filter(({ number }) => number >= start.segment)
      .map(({ number, seed, bytes }): MarkedSegment => ({ number, seed, bytes, marks: undefined }));
    const last = left.at(-1);
    while (left.length > 0) {
      let bytes = 0;
      const over = left.findIndex((segment) => (bytes += segment.bytes) > this.#windowBytes);
      const window = left.splice(0, over < 0 ? left.length : Math.max(1, over));
      yield* this.#mark(new Map(window.map((segment) => [segment.number, segment])), start);
      for (const segment of window) yield* this.#readMarked(segment);
    }
    return last === undefined ? start : { segment: last.number, position: last.bytes };
  }

  async *#mark(window: ReadonlyMap<number, MarkedSegment>, start: LogPosition): Steps {
    this.#hasUnmarked = false;
    for await (const entries of this.#scanIndex(NO_BYTES)) {
      for (const entry of entries) {
        const place = markablePlace(entry);
        this.#hasUnmarked ||= place === undefined;
        if (place === undefined || comparePositions(place, start) < 0) continue;
        const segment = window.get(place.segment);
        if (segment === undefined || place.position >= segment.bytes) continue;
        segment.marks ??= new Uint8Array(byteOf(segment.bytes) + 1);
        segment.marks[byteOf(place.position)]! |= bitOf(place.position);
      }
      if (this.#page.isFull) yield;
    }
  }

  async *#readMarked(segment: MarkedSegment): Steps {
    const { files, table } = this.#parts;
    const { number, bytes, marks } = segment;
    segment.marks = undefined;
    const isThere = (): boolean => table.get(number) !== undefined;
    if (marks === undefined) return;
    // The reader would take a collected segment for a damaged one, and try each of its blocks.
    const read: LogFolder['read'] = async (name, position, length) =>
      isThere() ? await files.read(name, position, length) : NO_BYTES;
    const reader = new SegmentReader({ read }, segment, { bytes, skipsBadBlocks: true });
    for await (const frame of reader.frames(0)) {
      if (typeof frame === 'number') continue;
      for (const { operation, place } of frameEntries(frame)) {
        // An open proposal can have the same mark as the record within it.
        if (operation.kind !== 'put' || place === undefined || !isDataKey(operation.key)) continue;
        const { position, length, savedBytes } = place;
        if (length < MARK_BYTES || (marks[byteOf(position)]! & bitOf(position)) === 0) continue;
        const { key } = operation;
        if (!this.#page.hasRoomFor(key.length + plainLength(place))) yield;
        const value = await reader.valueAt(place);
        if (!isThere()) return;
        this.#page.entries.push({ key, value, savedBytes });
        this.#page.spend(key.length + plainLength(place));
      }
      this.#page.spend((frame.end - frame.position) * COST.logByte);
      if (this.#page.isFull) yield;
    }
  }

  async *#readUnmarked(from: Uint8Array): Steps {
    for await (const entries of this.#scanIndex(from)) {
      for (const entry of entries) {
        if (markablePlace(entry) !== undefined) continue;
        const sizeBytes = Math.max(COST.entry, entry.key.length + lengthOf(entry));
        if (!this.#page.hasRoomFor(sizeBytes)) yield;
        this.#page.indexed.push(entry);
        this.#page.spend(sizeBytes);
      }
      if (this.#page.isFull) yield;
    }
  }

  /** Each part has its own iterator, because an open one keeps obsolete tables on the disk. */
  async *#scanIndex(from: Uint8Array): AsyncGenerator<readonly StorageEntry[], void, undefined> {
    for (const { gte: first, lt } of this.#ranges) {
      let gte: Uint8Array | undefined = compareBytes(first, from) < 0 ? from : first;
      while (gte !== undefined && compareBytes(gte, lt) < 0) {
        const limit = Math.max(1, Math.floor(this.#page.maxBytes / COST.entry / 2));
        const part: WalkedPage<StorageEntry> = await readIndex(this.#parts, { gte, lt, limit });
        this.#page.spend(Math.max(SAMPLE.entries, part.entries.length) * COST.entry);
        yield part.entries;
        gte = part.next;
      }
    }
  }
}

/** The page that a step fills. */
class OpenPage {
  readonly maxBytes: number;
  readonly entries: PageEntry[] = [];
  /** Index entries whose values are still to be read. */
  readonly indexed: StorageEntry[] = [];
  #spentBytes = 0;

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
  }

  get isFull(): boolean {
    return this.#spentBytes >= this.maxBytes;
  }

  /** One record always fits. */
  hasRoomFor(sizeBytes: number): boolean {
    const count = this.entries.length + this.indexed.length;
    return (
      count === 0 ||
      (count < REPAIR_LIMITS.scanKeys && this.#spentBytes + sizeBytes <= this.maxBytes)
    );
  }

  spend(sizeBytes: number): void {
    this.#spentBytes += sizeBytes;
  }
}

/** Samples a namespace's slots, and estimates how many of their values can be marked. */
async function sampleOf(
  parts: LogOrderParts,
  { namespace, runs }: NamespaceSlots,
): Promise<{ readonly samples: readonly Sample[]; readonly records: number }> {
  const samples: Sample[] = [];
  let tokens = 0;
  for (const piece of splitRuns(runs, SAMPLE.places)) {
    const run = piece[0]!;
    const range = { limit: SAMPLE.entries, ...dataOfSlots(namespace, run) };
    const { entries, next } = await readIndex(parts, range);
    for (const entry of entries)
      samples.push({ key: copyBytes(entry.key), place: markablePlace(entry) });
    const end = next === undefined ? run.to * SLOT_SIZE : tokenOfData(next) + 1;
    tokens += end - run.from * SLOT_SIZE;
  }
  const markable = samples.filter(({ place }) => place !== undefined).length;
  const records = markable === 0 ? 0 : (markable * leavesIn(runs) * SLOT_SIZE) / tokens;
  return { samples, records };
}

async function readIndex(
  { index, onScanError }: LogOrderParts,
  range: KeyBounds & { readonly limit: number },
): Promise<WalkedPage<StorageEntry>> {
  try {
    return await pageOf(index.iterate(range), range);
  } catch (error) {
    onScanError(error);
    throw error;
  }
}

/** Returns the place of a value that only the log holds. A caller must see the others uncompressed. */
function markablePlace({ key, value }: StorageEntry): Place | undefined {
  const place = valueOrPlace(key, value);
  if (place instanceof Uint8Array || place.length < MARK_BYTES) return undefined;
  const head = place.head && decodeRecordHead(place.head, plainLength(place));
  return typeof head === 'object' && !head.tombstone ? place : undefined;
}

function byteOf(position: number): number {
  return Math.floor(position / MARK_BYTES) >>> 3;
}

function bitOf(position: number): number {
  return 1 << (Math.floor(position / MARK_BYTES) & 7);
}

function comparePositions(a: LogPosition, b: LogPosition): number {
  return a.segment - b.segment || a.position - b.position;
}

function compareSamples(a: Sample, b: Sample): number {
  if (a.place !== undefined && b.place !== undefined) return comparePositions(a.place, b.place);
  if (a.place === undefined && b.place === undefined) return compareBytes(a.key, b.key);
  return a.place === undefined ? 1 : -1;
}
