import type { KeyFiles } from '../key-files.js';
import type { LogLimits } from '../log-limits.js';
import type { RecordLog } from '../record-log.js';
import type { SegmentHolds } from '../segment-holds.js';
import type { Segment, SegmentTable } from '../segment-table.js';
import { FreeSpace } from './free-space.js';
import { ReceiptAllowance } from './receipt-allowance.js';
import type { RemovedGarbage } from './removed-garbage.js';

export interface GarbagePressureParts {
  readonly keyFiles: KeyFiles;
  readonly holds: Pick<SegmentHolds, 'pinnedBelow'>;
  readonly removals: {
    readonly isUnderWay: boolean;
    readonly garbage: Pick<RemovedGarbage, 'bytes' | 'pinnedBelow'>;
  };
  readonly table: SegmentTable;
  readonly log: Pick<RecordLog, 'fitInto'>;
  readonly limits: LogLimits;
  /** The free space below which the node rejects writes. */
  readonly reserveBytes: number;
}

/** Collection starts at the latest when garbage takes this share of the room above the reserve. */
const GARBAGE_SHARE = 1 / 8;
/**
 * The garbage of removed ranges makes space short only up to this share of the log, so the collector
 * hurries for it once the room is less than a tenth of the log.
 */
const REMOVED_SHARE = 0.15;
/** A copy of a backup's segment may take this share of the room above the reserve. */
const PINNED_SHARE = 0.5;

/**
 * Says how urgent garbage collection is, from the garbage ratio and from the free space. The garbage
 * of removed ranges is outside the ratio.
 */
export class GarbagePressure {
  readonly space: FreeSpace;
  readonly allowance: ReceiptAllowance;
  readonly #parts: GarbagePressureParts;
  /** Live bytes of the segments that hold a corrupt record. A segment is retried when its count changes. */
  readonly #stuck = new Map<number, number>();
  /** The room above the reserve that the log would have without garbage, at the last check. */
  #spareBytes = Infinity;
  /** While space is short, the garbage in a backup's segments, which no collection would free. */
  #pinnedBytes = 0;

  constructor(parts: GarbagePressureParts) {
    this.#parts = parts;
    this.allowance = new ReceiptAllowance(parts.limits);
    this.space = new FreeSpace(parts.table, parts.reserveBytes);
  }

  /** From 0 (nothing to do) to 1 (full speed). */
  get value(): number {
    return Math.max(this.ratio, this.space.pressure(this.#pressingBytes()));
  }

  get isShort(): boolean {
    return this.space.pressure(this.#pressingBytes()) > 0;
  }

  /** How strictly writers must wait for the collector, from 0 to 1. */
  get shortage(): number {
    return this.space.shortage(this.#pressingBytes());
  }

  /** The pressure from the garbage ratio. Key files count, because the limit is on disk use. */
  get ratio(): number {
    const { table, limits, keyFiles } = this.#parts;
    const { from, to } = limits.garbage;
    const onSmallDisk = Math.max(limits.segmentBytes.min, this.#spareBytes * GARBAGE_SHARE);
    const minBytes = Math.min(limits.garbage.minBytes, onSmallDisk);
    const garbageBytes = this.#writersBytes();
    const share = (garbageBytes + keyFiles.totalBytes) / (table.totals.bytes + keyFiles.totalBytes);
    const bySize = (garbageBytes - this.allowance.bytes) / minBytes - 1;
    return Math.max(0, Math.min(1, bySize, (share - from) / (to - from)));
  }

  /** The garbage above the limit at which writers wait for the collector. */
  get excessBytes(): number {
    const { table, limits } = this.#parts;
    if (this.ratio < 1) return 0;
    return Math.max(0, Math.floor(this.#writersBytes() - limits.garbage.to * table.totals.bytes));
  }

  /** Garbage that collection can free: counting the rest would rewrite nearly full segments forever. */
  get garbageBytes(): number {
    const { bytes, liveBytes } = this.#parts.table.totals;
    return Math.max(0, bytes - liveBytes - garbageOf(this.stuckSegments()) - this.#pinnedBytes);
  }

  /**
   * Takes a measurement of the free space. Returns the number below which a backup pins the segments,
   * if that matters, and the room that a copy of one of those may use.
   */
  async measured(
    freeBytes: number,
    nowMs: number,
  ): Promise<{ readonly below: number; readonly roomBytes: number }> {
    const { holds, table, log, limits, removals } = this.#parts;
    this.allowance.update(nowMs, freeBytes);
    this.space.measured(freeBytes);
    const { roomBytes } = this.space;
    this.#spareBytes = roomBytes + this.garbageBytes + this.#pinnedBytes;
    log.fitInto(this.#spareBytes);
    // Moving records out of a backup's segments only takes space, so it stays above the reserve,
    // and stops when space is short.
    const isShort = this.space.pressure(this.#pressingBytes() + this.#pinnedBytes) > 0;
    const isNearReserve = isShort || roomBytes * PINNED_SHARE < limits.segmentBytes.max;
    const hasCleanup = removals.isUnderWay || removals.garbage.bytes > 0;
    const pinnedBelow = isNearReserve || hasCleanup ? await holds.pinnedBelow(table.all()) : 0;
    removals.garbage.pinnedBelow = pinnedBelow;
    const below = isNearReserve ? pinnedBelow : 0;
    const pinned = isShort && below > 0 ? table.all().filter(({ number }) => number < below) : [];
    this.#pinnedBytes = garbageOf(pinned.filter((segment) => !this.isStuck(segment)));
    return { below, roomBytes: isShort ? 0 : roomBytes * PINNED_SHARE };
  }

  markStuck({ number, liveBytes }: Segment): void {
    this.#stuck.set(number, liveBytes);
  }

  collected({ number }: Segment): void {
    this.#stuck.delete(number);
  }

  isStuck({ number, liveBytes }: Segment): boolean {
    return this.#stuck.get(number) === liveBytes;
  }

  stuckSegments(): readonly Segment[] {
    if (this.#stuck.size === 0) return [];
    return [...this.#stuck.keys()]
      .flatMap((number) => this.#parts.table.get(number) ?? [])
      .filter((segment) => this.isStuck(segment));
  }

  /** The garbage that no removal of ranges has made. */
  #writersBytes(): number {
    return Math.max(0, this.garbageBytes - this.#parts.removals.garbage.bytes);
  }

  /** The garbage that counts against the free space. */
  #pressingBytes(): number {
    const removedBytes = REMOVED_SHARE * this.#parts.table.totals.bytes;
    return Math.min(this.garbageBytes, this.#writersBytes() + removedBytes);
  }
}

function garbageOf(segments: readonly Segment[]): number {
  return segments.reduce((sum, { bytes, liveBytes }) => sum + bytes - liveBytes, 0);
}
