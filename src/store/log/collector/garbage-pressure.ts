import type { KeyFiles } from '../key-files.js';
import type { LogLimits } from '../log-limits.js';
import type { RecordLog } from '../record-log.js';
import type { SegmentHolds } from '../segment-holds.js';
import type { Segment, SegmentTable } from '../segment-table.js';
import { ReceiptAllowance } from './receipt-allowance.js';
import type { RemovedGarbage } from './removed-garbage.js';
import type { SpaceAccount } from './space-account.js';
import { roomOf } from './space.js';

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
  readonly account: SpaceAccount;
}

/**
 * What happens as garbage takes a growing share of the spare space. Each response rises from
 * nothing at `from` to its full strength at `to`. An earlier start would rewrite more live data.
 */
const COLLECTING = { from: 0.6, to: 0.7 };
const THROTTLING = { from: 0.7, to: 0.9 };
/** Collection starts at the latest when garbage takes this share of the room above the reserve. */
const GARBAGE_SHARE = 1 / 8;
/**
 * The garbage of removed ranges crowds the disk only up to this share of the log, so the collector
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
  readonly allowance: ReceiptAllowance;
  readonly #parts: GarbagePressureParts;
  /** Live bytes of the segments that hold a corrupt record. A segment is retried when its count changes. */
  readonly #stuck = new Map<number, number>();
  /** The room above the reserve that the log would have without garbage, at the last check. */
  #spareBytes = Infinity;
  /** While the disk is crowded, the garbage in a backup's segments, which no collection would free. */
  #pinnedBytes = 0;

  constructor(parts: GarbagePressureParts) {
    this.#parts = parts;
    this.allowance = new ReceiptAllowance(parts.limits);
  }

  /** From 0 (nothing to do) to 1 (full speed). */
  get value(): number {
    return Math.max(this.ratio, this.#response(COLLECTING));
  }

  /** Whether garbage takes most of the space that new values could use. */
  get isCrowded(): boolean {
    return this.#response(COLLECTING) > 0;
  }

  /** How strictly writers must wait for the collector, from 0 to 1. */
  get shortage(): number {
    return this.#response(THROTTLING);
  }

  /** How much the log may grow by decompression: live data stays under 3/4 of the usable space. */
  get growthBytes(): number {
    const { account, table } = this.#parts;
    return (3 * roomOf(account.snapshot()) - table.totals.liveBytes) / 4;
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

  /** Follows a measurement of the space, and returns the segments that a backup pins, if that matters. */
  async measured(nowMs: number): Promise<{ readonly below: number; readonly roomBytes: number }> {
    const { account, holds, table, log, limits, removals } = this.#parts;
    const space = account.snapshot();
    const roomBytes = roomOf(space);
    for (const number of this.#stuck.keys()) if (!table.get(number)) this.#stuck.delete(number);
    this.allowance.update(nowMs, space.freeBytes);
    this.#spareBytes = roomBytes + this.garbageBytes + this.#pinnedBytes;
    log.fitInto(this.#spareBytes);
    // Moving records out of a backup's segments only takes space, so it stays above the reserve,
    // and stops when the disk is crowded.
    const isCrowded = this.#response(COLLECTING, this.#pinnedBytes) > 0;
    const isNearReserve = isCrowded || roomBytes * PINNED_SHARE < limits.segmentBytes.max;
    const hasCleanup = removals.isUnderWay || removals.garbage.bytes > 0;
    const pinnedBelow = isNearReserve || hasCleanup ? await holds.pinnedBelow(table.all()) : 0;
    removals.garbage.pinnedBelow = pinnedBelow;
    const below = isNearReserve ? pinnedBelow : 0;
    const pinned = isCrowded && below > 0 ? table.all().filter(({ number }) => number < below) : [];
    this.#pinnedBytes = garbageOf(pinned.filter((segment) => !this.isStuck(segment)));
    return { below, roomBytes: isCrowded ? 0 : roomBytes * PINNED_SHARE };
  }

  markStuck({ number, liveBytes }: Segment): void {
    this.#stuck.set(number, liveBytes);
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

  /** The strength of a response, from 0 to 1, to the garbage that counts against the free space. */
  #response({ from, to }: typeof COLLECTING, moreBytes = 0): number {
    const space = this.#parts.account.snapshot();
    const removedBytes = REMOVED_SHARE * space.logBytes;
    const pressingBytes = Math.min(this.garbageBytes, this.#writersBytes() + removedBytes);
    const bytes = pressingBytes + moreBytes - space.borrowedBytes;
    if (bytes <= 0) return 0;
    return Math.max(0, Math.min(1, (bytes / (bytes + roomOf(space)) - from) / (to - from)));
  }
}

function garbageOf(segments: readonly Segment[]): number {
  return segments.reduce((sum, { bytes, liveBytes }) => sum + bytes - liveBytes, 0);
}
