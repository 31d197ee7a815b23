import { expiryOfRecord } from '../../../core/version/record-codec.js';
import type { LogFolder, Storage } from '../../../env/storage.js';
import type { Pacer } from '../../../pacing/pacer.js';
import { cacheHash } from '../../../stdx/byte-cache.js';
import { copyBytes } from '../../../stdx/bytes.js';
import type { SpareBuffer } from '../../../stdx/spare-buffer.js';
import type { Compression } from '../compression.js';
import {
  frameEntries,
  logBytesOf,
  type FrameOperation,
  type Origin,
  type StoredValue,
} from '../frame.js';
import { decodeIndexEntry, isSamePlace, plainLength, type Place } from '../index-entry.js';
import type { LogLimits } from '../log-limits.js';
import type { KnownPlace } from '../place-cache.js';
import type { RangeRemovals } from './range-removals.js';
import { isDataKey, keepsRemoval, isWholeValue, RECORD_RANGES } from '../record-keys.js';
import { SegmentReader } from '../segment-reader.js';
import type { Segment } from '../segment-table.js';

/** A live record that is appended to the log again. */
export interface Move extends StoredValue {
  readonly key: Uint8Array;
  /**
   * The writer skips the move unless the record is still here. `index` means a format 1 value,
   * stored in the index.
   */
  readonly from: Place | 'index';
  /** Whether no frame has changed the key since the index showed `from`. That saves a lookup. */
  readonly isUnchanged?: ((key: Uint8Array) => boolean) | undefined;
}

/** Changes that share a frame with the next batch, or get their own. */
export interface BackgroundWrite {
  readonly moves: readonly Move[];
  readonly operations: readonly FrameOperation[];
}

/** One bounded step of an evacuation. */
export interface EvacuationStep extends BackgroundWrite {
  readonly movedBytes: number;
  /** Bytes of the segment that this step covers. */
  readonly scannedBytes: number;
}

export interface EvacuationParts {
  readonly files: LogFolder;
  readonly index: Storage;
  readonly limits: LogLimits;
  readonly pacer: Pick<Pacer, 'step'>;
  readonly bitmaps: SpareBuffer;
  /** Returns a record's location if that needs no lookup. */
  readonly knownPlace: (key: Uint8Array) => KnownPlace | undefined;
  readonly compression: Pick<Compression, 'wants' | 'converted'>;
  readonly removals: Pick<RangeRemovals, 'isDoomed' | 'discard' | 'isRemoved' | 'dropped'>;
  /** The room for what decompression adds to the moved values. */
  readonly growthBytes: number;
  /** The sweep has replaced the values that expired before this time. */
  readonly sweptMs: number;
  readonly victim: Segment;
  readonly keyFileBytes: number;
  /** Number of the oldest segment of the log. */
  readonly oldest: number;
}

interface Candidate {
  readonly key: Uint8Array;
  readonly place: Place;
}

/** The entries of a part of a segment. */
interface Page {
  readonly records: Candidate[];
  readonly removals: FrameOperation[];
  entries: number;
  bytes: number;
  /** The size of `records` without compression. */
  wantedBytes: number;
}

/** Maximum directory entries per step. */
const STEP_ENTRIES = 512;

/**
 * Finds what must be appended again before a segment can be deleted: its live records, and the removals that still hide older ones.
 *
 * It marks first and moves second. The marked bytes must equal the live count that the segment had at the start. Otherwise the index
 * hides a record or shows an old one, and moving an old record would let it win the next rebuild.
 */
export class Evacuation {
  /** A frame was unreadable, so its removals are lost. */
  hasGap = false;
  /** Whether `markByFrames` took any record for removed without a lookup. */
  hasSkipped = false;
  /** Whether `move` left records to a cleanup. The store may have refused to remove some. */
  hasDiscarded = false;
  /** Whether a value still needs compressing or decompressing. After `move`, it lacked the room. */
  hasUnconverted = false;
  /** Bytes that the heads of the moved values add to the log. They do not count as live. */
  headBytes = 0;
  /** Live records that failed their checksum and stay in place, up to `STEP_ENTRIES`. */
  readonly corruptKeys: Uint8Array[] = [];
  readonly #parts: EvacuationParts;
  /** One bit per four bytes of the segment, set where a live value starts. */
  readonly #marks: Uint8Array;
  /** Marks past the end of a truncated segment. */
  readonly #marksPastEnd = new Set<number>();
  /** One bit per key hash, set for the keys that frames have changed. Undefined after `end`. */
  #changed: Uint8Array | undefined;
  #isMoving = false;
  #unmarkedBytes: number;
  #grownBytes = 0;
  #hasRemovals = false;
  /** Live records in damaged frames. */
  readonly #strays: Candidate[] = [];

  constructor(parts: EvacuationParts) {
    this.#parts = parts;
    const length = (parts.victim.bytes >>> 5) + 1;
    const both = parts.bitmaps.take(2 * length).fill(0);
    [this.#marks, this.#changed] = [both.subarray(0, length), both.subarray(length)];
    this.#unmarkedBytes = parts.victim.liveBytes;
  }

  /** Whether the marked records add up to the live count. */
  get isBalanced(): boolean {
    return this.#unmarkedBytes === 0;
  }

  /** The writer calls it for each record key that it changes, until `end`. */
  changed(key: Uint8Array, hash: number, before: KnownPlace): void {
    const changed = this.#changed;
    if (changed !== undefined) changed[(hash >>> 3) % changed.length]! |= 1 << (hash & 7);
    if (!this.#isMoving && typeof before === 'object') this.#mark(key, before);
  }

  /** Call it when changes are no longer reported. Moves may still be waiting for the writer. */
  end(): void {
    this.#changed = undefined;
    this.#parts.bitmaps.give(this.#marks);
  }

  readonly #isUnchanged = (key: Uint8Array): boolean => {
    const changed = this.#changed;
    const hash = cacheHash(key);
    return (
      changed !== undefined && (changed[(hash >>> 3) % changed.length]! & (1 << (hash & 7))) === 0
    );
  };

  /** Marks a record as live when the evacuation started. */
  #mark(key: Uint8Array, place: Place): void {
    if (place.segment !== this.#parts.victim.number || this.#isMarked(place)) return;
    if (place.position >>> 5 < this.#marks.length)
      this.#marks[place.position >>> 5]! |= bitOf(place);
    else this.#marksPastEnd.add(place.position);
    this.#unmarkedBytes -= logBytesOf(key, place);
  }

  /** Looks for a value, live or not, that a move would compress or decompress. */
  async *findUnconverted(): AsyncGenerator<EvacuationStep, void, undefined> {
    const { compression } = this.#parts;
    const reader = this.#openReader();
    const differs = (key: Uint8Array, place: Place): boolean =>
      compression.wants(key, plainLength(place)) === (place.savedBytes === 0);
    for await (const { records, bytes } of this.#readPages(differs)) {
      for (const { key, place } of records) {
        const value = await reader.bytes(place.position, place.length);
        this.hasUnconverted = compression.converted(key, value, place) !== undefined;
        if (this.hasUnconverted) return;
      }
      yield scanOnlyStep(bytes);
    }
  }

  /** Marks the segment's records that the index points to. Swept values and removed ranges need no lookup. */
  markByFrames(): AsyncGenerator<EvacuationStep, void, undefined> {
    const { removals, sweptMs } = this.#parts;
    return this.#markWhere((key, place) => {
      const expiresAtMs = isDataKey(key) ? place.head && expiryOfRecord(place.head) : undefined;
      const isSwept = expiresAtMs !== undefined && expiresAtMs < sweptMs;
      if (!isSwept && !removals.isRemoved(key, place.segment))
        return !this.#isKnownDead(key, place);
      this.hasSkipped = true;
      return false;
    });
  }

  /** Looks up the records that `markByFrames` took for removed. A repair or an earlier release may have brought them back. */
  markSkipped(): AsyncGenerator<EvacuationStep, void, undefined> {
    return this.#markWhere(
      (key, place) => !this.#isMarked(place) && !this.#isKnownDead(key, place),
    );
  }

  async *#markWhere(
    isWanted: (key: Uint8Array, place: Place) => boolean,
  ): AsyncGenerator<EvacuationStep, void, undefined> {
    for await (const { records, removals, bytes } of this.#readPages(isWanted)) {
      this.#hasRemovals ||= removals.length > 0;
      const keys = records.map(({ key }) => key);
      const held = keys.length === 0 ? [] : await this.#parts.index.getMany(keys);
      for (const [at, { key, place }] of records.entries()) {
        const entry = held[at] && decodeIndexEntry(key, held[at]);
        if (entry !== undefined && isSamePlace(entry.place, place)) this.#mark(key, place);
      }
      yield scanOnlyStep(bytes);
    }
  }

  /** Scans the whole index for records whose frames are damaged. */
  async *markByIndex(): AsyncGenerator<EvacuationStep, void, undefined> {
    const { index, victim, limits } = this.#parts;
    let seen = 0;
    for (const range of RECORD_RANGES)
      for await (const { key, value } of index.iterate(range)) {
        const place = decodeIndexEntry(key, value)?.place;
        if (place?.segment === victim.number && !this.#isMarked(place)) {
          this.#strays.push({ key, place });
          this.#mark(key, place);
        }
        if (++seen % STEP_ENTRIES === 0) yield scanOnlyStep(limits.moveBytes);
      }
  }

  /** Reads the marked records and the removals to carry forward. */
  async *move(): AsyncGenerator<EvacuationStep, void, undefined> {
    const { liveBytes, bytes } = this.#parts.victim;
    this.#isMoving = true;
    if (liveBytes === 0 && !this.#hasRemovals) {
      yield scanOnlyStep(bytes);
      return;
    }
    // Use a second reader, because value reads trail the frame scan and would move its window back.
    const reader = this.#openReader();
    for await (const page of this.#readPages((_, place) => this.#isMarked(place)))
      yield await this.#read(reader, page);
    for (const stray of this.#strays)
      yield await this.#read(reader, { records: [stray], removals: [], bytes: stray.place.length });
  }

  #isKnownDead(key: Uint8Array, place: Place): boolean {
    const known = this.#parts.knownPlace(key);
    return known === 'none' || (typeof known === 'object' && known.segment > place.segment);
  }

  #isMarked(place: Place): boolean {
    const bits = this.#marks[place.position >>> 5];
    return bits === undefined
      ? this.#marksPastEnd.has(place.position)
      : (bits & bitOf(place)) !== 0;
  }

  #openReader(): SegmentReader {
    const { files, victim } = this.#parts;
    return new SegmentReader(files, victim, { bytes: victim.bytes, skipsBadBlocks: true });
  }

  async *#readPages(
    isWanted: (key: Uint8Array, place: Place) => boolean,
  ): AsyncGenerator<Page, void, undefined> {
    const { keyFileBytes, limits, pacer } = this.#parts;
    const nextMax = (): Pick<Page, 'entries' | 'wantedBytes'> => ({
      entries: pacer.step(STEP_ENTRIES),
      wantedBytes: pacer.step(limits.moveBytes),
    });
    let page = emptyPage();
    let max = nextMax();
    for await (const frame of this.#openReader().frames(keyFileBytes)) {
      if (typeof frame === 'number') {
        this.hasGap = true;
        continue;
      }
      page.bytes += frame.directory.length;
      for (const { operation, place } of frameEntries(frame)) {
        if (operation.kind === 'put' && place !== undefined) {
          if (isWanted(operation.key, place)) {
            page.records.push({ key: operation.key, place });
            page.wantedBytes += plainLength(place);
          }
          page.bytes += place.length;
        } else page.removals.push(...carriedOf(operation, frame, this.#parts));
        const hasRoom = page.bytes < limits.moveBytes && page.wantedBytes < max.wantedBytes;
        if (++page.entries < max.entries && hasRoom) continue;
        yield page;
        [page, max] = [emptyPage(), nextMax()];
      }
    }
    yield page;
  }

  async #read(
    reader: SegmentReader,
    { records, removals, bytes }: Omit<Page, 'entries' | 'wantedBytes'>,
  ): Promise<EvacuationStep> {
    const moves: Move[] = [];
    let movedBytes = 0;
    for (const { key, place } of await this.#discardDoomed(records)) {
      const logged = await reader.bytes(place.position, place.length);
      const value = isWholeValue(key, logged, place.length)
        ? logged
        : await this.#readInlineCopy(key, place);
      const stored = value && this.#formOf(key, value, place);
      if (stored !== undefined)
        moves.push({ key, from: place, isUnchanged: this.#isUnchanged, ...stored });
      else if (this.corruptKeys.length < STEP_ENTRIES) this.corruptKeys.push(copyBytes(key));
      movedBytes += stored?.value.length ?? 0;
      if (stored?.original === undefined) this.headBytes += place.head?.length ?? 0;
    }
    return { moves, operations: removals, movedBytes, scannedBytes: bytes };
  }

  /** Has the store remove the records that a cleanup has yet to reach, and returns the others. */
  async #discardDoomed(records: readonly Candidate[]): Promise<readonly Candidate[]> {
    const { removals } = this.#parts;
    const doomed = new Set(records.filter(({ key }) => removals.isDoomed(key)));
    if (doomed.size === 0) return records;
    this.hasDiscarded = true;
    await removals.discard([...doomed].map(({ key }) => copyBytes(key)));
    return records.filter((record) => !doomed.has(record));
  }

  #formOf(key: Uint8Array, value: Uint8Array, place: Place): StoredValue {
    const converted = this.#parts.compression.converted(key, value, place);
    if (place.savedBytes === 0) return converted ?? { value };
    if (converted && (this.#grownBytes += place.savedBytes) <= this.#parts.growthBytes)
      return converted;
    this.hasUnconverted ||= converted !== undefined;
    return { value, original: place };
  }

  /** The index's copy of a small value. */
  async #readInlineCopy(key: Uint8Array, place: Place): Promise<Uint8Array | undefined> {
    const held = await this.#parts.index.get(key);
    const value = held && decodeIndexEntry(key, held)?.value;
    return value !== undefined && isWholeValue(key, value, place.length) ? value : undefined;
  }
}

function bitOf({ position }: Place): number {
  return 1 << ((position >>> 2) & 7);
}

function emptyPage(): Page {
  return { records: [], removals: [], entries: 0, bytes: 0, wantedBytes: 0 };
}

function scanOnlyStep(scannedBytes: number): EvacuationStep {
  return { moves: [], operations: [], movedBytes: 0, scannedBytes };
}

/**
 * Carries a record's removal forward while any segment older than its origin exists, unless the mark
 * of a dropped namespace hides the record.
 */
function carriedOf(
  operation: FrameOperation,
  frame: Origin,
  { oldest, removals }: EvacuationParts,
): readonly FrameOperation[] {
  if (operation.kind !== 'remove' && operation.kind !== 'carried') return [];
  const { key } = operation;
  const { segment, position } = operation.kind === 'carried' ? operation.origin : frame;
  return keepsRemoval(key) && oldest < segment && !removals.dropped.covers(key, segment)
    ? [{ kind: 'carried', key, origin: { segment, position } }]
    : [];
}
