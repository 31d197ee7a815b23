import { assert } from '../../stdx/assert.js';
import { readU32be, writeU32be } from '../../stdx/bytes.js';
import type { ReplacedRecord } from './frame.js';
import type { SegmentId } from './segment.js';

export interface Segment extends SegmentId {
  /** The segment's length, which covers only complete frames. */
  readonly bytes: number;
  /** Bytes of the records that the index points to. */
  readonly liveBytes: number;
  /** Bytes of removals, which must outlive the records they removed. */
  readonly removalBytes: number;
  /** Set when a check has found damage. It is not stored. */
  readonly isDamaged?: true;
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/** The per-segment counters. */
export type SegmentCount = 'bytes' | 'liveBytes' | 'removalBytes';

const ROW = 20;

/**
 * Tracks the segments of a log and their live bytes. The counts are exact, because every change
 * records what it replaces.
 */
export class SegmentTable {
  readonly #segments = new Map<number, Mutable<Segment>>();
  readonly #totals = { bytes: 0, liveBytes: 0, removalBytes: 0 };
  /** The segments in log order, until one is added or dropped. */
  #ordered: readonly Segment[] | undefined;

  /** Sums over all segments. */
  get totals(): Readonly<Record<SegmentCount, number>> {
    return this.#totals;
  }

  get size(): number {
    return this.#segments.size;
  }

  /** Returns the segments in log order. The array never changes, but their counts do. */
  all(): readonly Segment[] {
    return (this.#ordered ??= [...this.#segments.values()].sort((a, b) => a.number - b.number));
  }

  get(number: number): Segment | undefined {
    return this.#segments.get(number);
  }

  /** Returns a segment that must exist. */
  at(number: number): Segment {
    const segment = this.#segments.get(number);
    assert(segment !== undefined, 'the segment is in the table');
    return segment;
  }

  add({ number, seed }: SegmentId, bytes: number): Segment {
    const segment = { number, seed, bytes: 0, liveBytes: 0, removalBytes: 0 };
    this.#segments.set(number, segment);
    this.#ordered = undefined;
    this.count(number, 'bytes', bytes);
    return segment;
  }

  drop(number: number): void {
    const segment = this.#segments.get(number);
    if (segment === undefined) return;
    for (const name of COUNTS) this.count(number, name, -segment[name]);
    this.#segments.delete(number);
    this.#ordered = undefined;
  }

  /** Does nothing if the segment has been dropped. */
  markDamaged(number: number): void {
    const segment = this.#segments.get(number);
    if (segment !== undefined) segment.isDamaged = true;
  }

  /** Adjusts a counter. Does nothing if the segment has been dropped. */
  count(number: number, name: SegmentCount, difference: number): void {
    const segment = this.#segments.get(number);
    if (segment === undefined) return;
    segment[name] += difference;
    this.#totals[name] += difference;
  }

  set(number: number, name: SegmentCount, value: number): void {
    this.count(number, name, value - (this.#segments.get(number)?.[name] ?? 0));
  }

  /** Subtracts a replaced record from its segment's live bytes. */
  release({ segment, bytes }: ReplacedRecord): void {
    this.count(segment, 'liveBytes', -bytes);
  }

  /** `count u32be`, then for each segment `number | seed | bytes | live bytes | removal bytes`, each u32be. */
  encode(): Uint8Array {
    const segments = this.all();
    const bytes = new Uint8Array(4 + ROW * segments.length);
    writeU32be(bytes, 0, segments.length);
    for (const [index, segment] of segments.entries()) {
      const at = 4 + ROW * index;
      writeU32be(bytes, at, segment.number);
      writeU32be(bytes, at + 4, segment.seed);
      writeU32be(bytes, at + 8, segment.bytes);
      writeU32be(bytes, at + 12, Math.max(0, segment.liveBytes));
      writeU32be(bytes, at + 16, segment.removalBytes);
    }
    return bytes;
  }

  static decode(bytes: Uint8Array): SegmentTable {
    const table = new SegmentTable();
    for (let i = 0; i < readU32be(bytes, 0); i++) {
      const at = 4 + ROW * i;
      const number = readU32be(bytes, at);
      table.add({ number, seed: readU32be(bytes, at + 4) }, readU32be(bytes, at + 8));
      table.count(number, 'liveBytes', readU32be(bytes, at + 12));
      table.count(number, 'removalBytes', readU32be(bytes, at + 16));
    }
    return table;
  }
}

const COUNTS: readonly SegmentCount[] = ['bytes', 'liveBytes', 'removalBytes'];
