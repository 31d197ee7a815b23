import type { Storage } from '../../../env/storage.js';
import { cacheHash } from '../../../stdx/byte-cache.js';
import { copyBytes } from '../../../stdx/bytes.js';
import { SpareBuffer } from '../../../stdx/spare-buffer.js';
import type { Compression } from '../compression.js';
import type { DroppedNamespaces } from '../dropped-namespaces.js';
import { logBytesOf, type FrameOperation, type StoredValue } from '../frame.js';
import { decodeIndexEntry, isSamePlace, plainLength, type Place } from '../index-entry.js';
import type { KnownPlace } from '../place-cache.js';
import { isWholeValue, keepsRemoval, RECORD_RANGES } from '../record-keys.js';
import type { SweptValues } from '../swept-values.js';
import {
  pagesOf,
  STEP_ENTRIES,
  valuesOf,
  type Candidate,
  type Page,
  type CarriedRemoval,
  type SegmentScan,
  type SegmentValues,
} from './segment-pages.js';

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
  /** Call it once the moves are written. A later step then reuses the memory of their values. */
  readonly release?: () => void;
}

/** Work on one segment, which the collector paces step by step, and its result. */
export type Pass<Result> = AsyncGenerator<EvacuationStep, Result, undefined>;

export interface EvacuationParts extends SegmentScan {
  readonly index: Storage;
  readonly bitmaps: SpareBuffer;
  /**
   * For the values of steps, in all evacuations (ADR 0015). A step owns its buffer until `release`,
   * so the buffer of a step that was never written is not reused.
   */
  readonly spares: SpareBuffer[];
  /** Returns a record's location if that needs no lookup. */
  readonly knownPlace: (key: Uint8Array) => KnownPlace | undefined;
  readonly compression: Pick<Compression, 'wants' | 'converted'>;
  readonly removals: {
    isRemoved(key: Uint8Array, segment: number): boolean;
    readonly dropped: Pick<DroppedNamespaces, 'covers'>;
  };
  /** The room for what decompression adds to the moved values. */
  readonly growthBytes: number;
  readonly swept: Pick<SweptValues, 'covers'>;
  /** Number of the oldest segment of the log. */
  readonly oldest: number;
  /** Segments below this number may have lost a frame. */
  readonly gapBefore: number;
}

/** What a pass over the frames has found. */
interface Marked {
  /** A frame was unreadable, so its removals are lost. */
  readonly hasGap: boolean;
  readonly hasRemovals: boolean;
}

interface Moved {
  hasGap: boolean;
  /** Whether a value lacked the room to be decompressed. */
  hasUnconverted: boolean;
  /** Bytes that the heads of the moved values add to the log. They do not count as live. */
  headBytes: number;
  /** Bytes that decompression has added, or would have. */
  grownBytes: number;
  /** Live records that failed their checksum and stay in place, up to `STEP_ENTRIES`. */
  readonly corruptKeys: Uint8Array[];
}

export interface Evacuated extends Readonly<Moved> {
  /** Whether the marked records added up to the live count. If not, nothing was moved. */
  readonly isBalanced: boolean;
}

/**
 * Finds what must be appended again before a segment can be deleted: its live records, and the removals that still hide older ones.
 *
 * It marks first and moves second. The marked bytes must equal the live count that the segment had at the start. Otherwise the index
 * hides a record or shows an old one, and moving an old record would let it win the next rebuild.
 */
export class Evacuation {
  readonly #parts: EvacuationParts;
  /** One bit per four bytes of the segment, set where a live value starts. */
  readonly #marks: Uint8Array;
  /** Marks past the end of a truncated segment. */
  readonly #marksPastEnd = new Set<number>();
  /** One bit per key hash, set for the keys that frames have changed. Undefined after `end`. */
  #changed: Uint8Array | undefined;
  #isMoving = false;
  #unmarkedBytes: number;

  constructor(parts: EvacuationParts) {
    this.#parts = parts;
    const length = (parts.victim.bytes >>> 5) + 1;
    const both = parts.bitmaps.take(2 * length).fill(0);
    [this.#marks, this.#changed] = [both.subarray(0, length), both.subarray(length)];
    this.#unmarkedBytes = parts.victim.liveBytes;
  }

  /** Marks in up to three ways, each dearer than the last, until the count agrees. Then it moves. */
  async *run(): Pass<Evacuated> {
    const { victim, gapBefore } = this.#parts;
    const skipped = { records: 0 };
    const marked = yield* this.#markWhere((key, place) => {
      if (!this.#isLikelyDead(key, place)) return !this.#isKnownDead(key, place);
      skipped.records += 1;
      return false;
    });
    // A removal may have been refused, and a repair or an earlier release may have brought a record back.
    if (!this.#isBalanced() && skipped.records > 0)
      yield* this.#markWhere(
        (key, place) => !this.#isMarked(place) && !this.#isKnownDead(key, place),
      );
    const mayHaveStrays = !this.#isBalanced() && (marked.hasGap || victim.number < gapBefore);
    const strays = mayHaveStrays ? yield* this.#markByIndex() : [];
    const isBalanced = this.#isBalanced();
    const moved = isBalanced ? yield* this.#move(marked, strays) : nothingMoved();
    return { ...moved, isBalanced, hasGap: marked.hasGap || moved.hasGap };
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

  #isBalanced(): boolean {
    return this.#unmarkedBytes === 0;
  }

  /** Marks the wanted records that the index points to. */
  async *#markWhere(isWanted: (key: Uint8Array, place: Place) => boolean): Pass<Marked> {
    const marked = { hasGap: false, hasRemovals: false };
    for await (const { records, removals, hasGap, bytes } of pagesOf(this.#parts, isWanted)) {
      marked.hasGap ||= hasGap;
      marked.hasRemovals ||= removals.some(this.#isNeeded);
      const keys = records.map(({ key }) => key);
      const held = keys.length === 0 ? [] : await this.#parts.index.getMany(keys);
      for (const [at, { key, place }] of records.entries()) {
        const entry = held[at] && decodeIndexEntry(key, held[at]);
        if (entry !== undefined && isSamePlace(entry.place, place)) this.#mark(key, place);
      }
      yield scanOnlyStep(bytes);
    }
    return marked;
  }

  /** Scans the whole index, and returns the live records whose frames are damaged. */
  async *#markByIndex(): Pass<readonly Candidate[]> {
    const { index, victim, limits } = this.#parts;
    const strays: Candidate[] = [];
    let seen = 0;
    for (const range of RECORD_RANGES)
      for await (const { key, value } of index.iterate(range)) {
        const place = decodeIndexEntry(key, value)?.place;
        if (place?.segment === victim.number && !this.#isMarked(place)) {
          strays.push({ key, place });
          this.#mark(key, place);
        }
        if (++seen % STEP_ENTRIES === 0) yield scanOnlyStep(limits.moveBytes);
      }
    return strays;
  }

  /** Reads the marked records and the removals to carry forward. */
  async *#move({ hasRemovals }: Marked, strays: readonly Candidate[]): Pass<Moved> {
    const { liveBytes, bytes } = this.#parts.victim;
    const moved = nothingMoved();
    this.#isMoving = true;
    if (liveBytes === 0 && !hasRemovals) {
      yield scanOnlyStep(bytes);
      return moved;
    }
    // Use a second reader, because value reads trail the frame scan and would move its window back.
    const reader = valuesOf(this.#parts);
    for await (const page of pagesOf(this.#parts, (_, place) => this.#isMarked(place))) {
      moved.hasGap ||= page.hasGap;
      yield await this.#read(reader, page, moved);
    }
    for (const stray of strays) {
      const page = { records: [stray], removals: [], bytes: stray.place.length };
      yield await this.#read(reader, page, moved);
    }
    return moved;
  }

  /**
   * A record's removal is carried forward while any segment older than its origin exists, unless the
   * mark of a dropped namespace hides the record.
   */
  readonly #isNeeded = ({ key, origin: { segment } }: CarriedRemoval): boolean => {
    const { oldest, removals } = this.#parts;
    return keepsRemoval(key) && oldest < segment && !removals.dropped.covers(key, segment);
  };

  /** Swept values and removed ranges need no lookup, unless the count then disagrees. */
  #isLikelyDead(key: Uint8Array, place: Place): boolean {
    const { removals, swept } = this.#parts;
    return swept.covers(key, place) || removals.isRemoved(key, place.segment);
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

  async #read(
    reader: SegmentValues,
    { records, removals, bytes }: Pick<Page, 'records' | 'removals' | 'bytes'>,
    moved: Moved,
  ): Promise<EvacuationStep> {
    const moves: Move[] = [];
    const spare = this.#parts.spares.pop() ?? new SpareBuffer();
    const values = spare.take(records.reduce((sum, { place }) => sum + place.length, 0));
    let at = 0;
    let movedBytes = 0;
    for (const record of records) {
      const { key, place } = record;
      const read = await reader.valueAt(place);
      const logged = values.subarray(at, (at += read.length));
      logged.set(read);
      const value = isWholeValue(key, logged, place.length)
        ? logged
        : await this.#readInlineCopy(key, place);
      const stored = value && this.#formOf(record, value, moved);
      if (stored !== undefined)
        moves.push({ key, from: place, isUnchanged: this.#isUnchanged, ...stored });
      else if (moved.corruptKeys.length < STEP_ENTRIES) moved.corruptKeys.push(copyBytes(key));
      movedBytes += stored?.value.length ?? 0;
      if (stored?.original === undefined) moved.headBytes += place.head?.length ?? 0;
    }
    const release = (): void => {
      spare.give(values);
      this.#parts.spares.push(spare);
    };
    const operations = removals.filter(this.#isNeeded);
    return { moves, operations, movedBytes, scannedBytes: bytes, release };
  }

  #formOf({ key, place }: Candidate, value: Uint8Array, moved: Moved): StoredValue {
    const converted = this.#parts.compression.converted(key, value, place);
    if (place.savedBytes === 0) return converted ?? { value };
    if (converted && (moved.grownBytes += place.savedBytes) <= this.#parts.growthBytes)
      return converted;
    moved.hasUnconverted ||= converted !== undefined;
    return { value, original: place };
  }

  /** The index's copy of a small value. */
  async #readInlineCopy(key: Uint8Array, place: Place): Promise<Uint8Array | undefined> {
    const held = await this.#parts.index.get(key);
    const value = held && decodeIndexEntry(key, held)?.value;
    return value !== undefined && isWholeValue(key, value, place.length) ? value : undefined;
  }
}

/** Returns whether the segment has a value, live or not, that a move would compress or decompress. */
export async function* findUnconverted(
  scan: SegmentScan,
  compression: EvacuationParts['compression'],
): Pass<boolean> {
  const reader = valuesOf(scan);
  const differs = (key: Uint8Array, place: Place): boolean =>
    compression.wants(key, plainLength(place)) === (place.savedBytes === 0);
  for await (const { records, bytes } of pagesOf(scan, differs)) {
    for (const { key, place } of records) {
      const value = await reader.valueAt(place);
      if (compression.converted(key, value, place) !== undefined) return true;
    }
    yield scanOnlyStep(bytes);
  }
  return false;
}

export function scanOnlyStep(scannedBytes: number): EvacuationStep {
  return { moves: [], operations: [], movedBytes: 0, scannedBytes };
}

function nothingMoved(): Moved {
  return { hasGap: false, hasUnconverted: false, headBytes: 0, grownBytes: 0, corruptKeys: [] };
}

function bitOf({ position }: Place): number {
  return 1 << ((position >>> 2) & 7);
}
