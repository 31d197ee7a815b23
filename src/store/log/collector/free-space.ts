import type { SegmentTable } from '../segment-table.js';

/**
 * What happens as garbage takes a growing share of the spare space. Each response rises from
 * nothing at `from` to its full strength at `to`. An earlier start would rewrite more live data.
 */
const COLLECTING = { from: 0.6, to: 0.7 };
const THROTTLING = { from: 0.7, to: 0.9 };

/** Tracks the room above the disk reserve between two measurements, from the growth of the log. */
export class FreeSpace {
  readonly #table: Pick<SegmentTable, 'totals'>;
  readonly #reserveBytes: number;
  /** The size of the log at which it would reach the reserve. */
  #fullBytes = Infinity;
  /**
   * Bytes copied out of a segment that is about to be deleted. They count as free, because the
   * reserve is there for such work.
   */
  borrowedBytes = 0;

  constructor(table: Pick<SegmentTable, 'totals'>, reserveBytes: number) {
    this.#table = table;
    this.#reserveBytes = reserveBytes;
  }

  /** Free bytes above the reserve; infinite if the disk does not report them. */
  get roomBytes(): number {
    return Math.max(0, this.#fullBytes - this.#table.totals.bytes + this.borrowedBytes);
  }

  /** How much the log may grow by decompression: live data stays under 3/4 of the usable space. */
  get growthBytes(): number {
    return (3 * this.roomBytes - this.#table.totals.liveBytes) / 4;
  }

  measured(freeBytes: number): void {
    this.#fullBytes = this.#table.totals.bytes + freeBytes - this.#reserveBytes;
  }

  /** How hard the collector must work to keep the room, from 0 to 1. */
  pressure(garbageBytes: number): number {
    return this.#responseStrength(COLLECTING, garbageBytes);
  }

  /** How strictly writers must wait for the collector, from 0 to 1. */
  shortage(garbageBytes: number): number {
    return this.#responseStrength(THROTTLING, garbageBytes);
  }

  #responseStrength({ from, to }: typeof COLLECTING, garbageBytes: number): number {
    const ownBytes = garbageBytes - this.borrowedBytes;
    if (ownBytes <= 0) return 0;
    const share = ownBytes / (ownBytes + this.roomBytes);
    return Math.max(0, Math.min(1, (share - from) / (to - from)));
  }
}
