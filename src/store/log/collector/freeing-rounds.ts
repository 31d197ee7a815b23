import { workingBytesOf } from '../../disk-reserve.js';
import type { SegmentTable } from '../segment-table.js';

/** Rounds are limited while less than this many reserves are free. */
const LIMITED_BELOW = 1.5;
/** A round may take this share of the free space. */
const ROUND_SHARE = 1 / 4;
/** A byte of a batch goes to the log and to the index. */
const DISK_BYTES = 2;
/** A queued change may write its key this often: with two index entries, to the log and to the index. */
const QUEUED_COPIES = 8;
/**
 * The shares of the working room that upkeep leaves free, besides the index's room. While a backup pins segments, upkeep may
 * free nothing, so it leaves the collector the room to begin when the backup is gone.
 */
const LEFT_SHARE = { usual: 1 / 16, pinned: 1 / 2 };

interface FreeingRoundsParts {
  readonly table: Pick<SegmentTable, 'totals'>;
  /** Bytes written to the log and to the index since startup. */
  readonly writtenBytes: () => number;
  /** The room that a compaction of the index needs. */
  readonly indexBytes: () => number;
  readonly reserveBytes: number;
}

/**
 * Keeps upkeep within the reserve (docs/internals/adr/0047-ranges-are-removed-in-bulk.md).
 *
 * **Upkeep** is the removal of ranges, and the sweep and purge of expired and deleted values. It takes
 * space first, and only the collector gives it back. So on a nearly full disk the two take turns: upkeep
 * stops when it has taken a quarter of the free space, and goes on as the collector wins that back, or
 * at once if the collector has nothing to do. It thus waits for work in progress, but not for space.
 */
export class FreeingRounds {
  readonly #parts: FreeingRoundsParts;
  #measured = { freeBytes: Infinity, atWritten: 0, isPinned: false };
  /** What upkeep has taken, and the collector has not won back. */
  #takenBytes = 0;

  constructor(parts: FreeingRoundsParts) {
    this.#parts = parts;
  }

  /** The free space at the last measurement, less all that was written since. */
  get freeBytes(): number {
    const { freeBytes, atWritten } = this.#measured;
    return freeBytes - (this.#parts.writtenBytes() - atWritten);
  }

  /** Whether it is the collector's turn. */
  get isSpent(): boolean {
    const { freeBytes } = this;
    if (freeBytes >= LIMITED_BELOW * this.#parts.reserveBytes) return false;
    return this.#takenBytes > ROUND_SHARE * freeBytes || this.isExhausted;
  }

  /** Whether upkeep may add to a queue of changes that are not written yet. */
  admits(queuedBytes: number): boolean {
    if (this.freeBytes >= LIMITED_BELOW * this.#parts.reserveBytes) return true;
    return !this.isSpent && !this.#lacks(LEFT_SHARE.usual, QUEUED_COPIES * queuedBytes);
  }

  /** Whether even a new round would have no room. Only other files, deletes or a backup's links lead here. */
  get isExhausted(): boolean {
    return this.#lacks(this.#measured.isPinned ? LEFT_SHARE.pinned : LEFT_SHARE.usual);
  }

  /** Whether the collector may remove records ahead of their turn. It takes no segment that a backup pins. */
  get mayDiscard(): boolean {
    return !this.#lacks(LEFT_SHARE.usual);
  }

  #lacks(share: number, comingBytes = 0): boolean {
    const { table, reserveBytes } = this.#parts;
    const leftBytes = share * workingBytesOf(reserveBytes, table.totals.bytes);
    return reserveBytes > 0 && this.freeBytes - comingBytes < leftBytes + this.#parts.indexBytes();
  }

  measured(room: { freeBytes: number; isPinned: boolean }): void {
    this.#measured = { atWritten: this.#parts.writtenBytes(), ...room };
    if (room.freeBytes >= LIMITED_BELOW * this.#parts.reserveBytes) this.#takenBytes = 0;
  }

  /** Counts the bytes that upkeep has put into a batch. */
  take(bytes: number): void {
    this.#takenBytes += DISK_BYTES * bytes;
  }

  repay(bytes: number): void {
    this.#takenBytes = Math.max(0, this.#takenBytes - Math.max(0, bytes));
  }

  /** Call it when the collector has nothing to gain. */
  begin(): void {
    if (this.isSpent) this.#takenBytes = 0;
  }
}
