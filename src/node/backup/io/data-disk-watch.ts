/** The watch decides after this many bytes, and begins twice as far above the reserve. */
const TRIAL_BYTES = 2 * 1024 * 1024;

/**
 * Tells whether the copies into one directory fill the data disk. Device numbers cannot: a subvolume,
 * an overlay or a disk image has its own. So it compares the bytes that are copied with those that
 * the data disk loses. A disk that is full for other reasons can still be backed up to another.
 */
export class DataDiskWatch {
  readonly #reserveBytes: number;
  /** The free space when the disk last had room, or else when the copies began. */
  #fromBytes: number | undefined;
  #copiedBytes = 0;
  #isFilling = false;
  #reportedBytes: number | undefined;
  #unseenBytes = 0;

  constructor(reserveBytes: number) {
    this.#reserveBytes = reserveBytes;
  }

  /** Whether the data disk is near its reserve, and has lost at least half of what was copied. */
  get isFilling(): boolean {
    return this.#isFilling;
  }

  /**
   * Returns the free space of the directory's disk, less what was copied since that figure last
   * changed. The figure of btrfs lags by up to 30 s.
   */
  leftOf(stepBytes: number, reportedBytes: number): number {
    this.#unseenBytes = reportedBytes === this.#reportedBytes ? this.#unseenBytes + stepBytes : 0;
    this.#reportedBytes = reportedBytes;
    return Math.max(0, reportedBytes - this.#unseenBytes);
  }

  /** Takes the bytes that a step has copied, and the data disk's free space after it. */
  note(stepBytes: number, freeBytes: number): void {
    this.#copiedBytes += stepBytes;
    if (this.#fromBytes === undefined || freeBytes >= this.#reserveBytes + 2 * TRIAL_BYTES) {
      this.#fromBytes = freeBytes;
      this.#copiedBytes = 0;
    }
    const lostBytes = this.#fromBytes - freeBytes;
    this.#isFilling = this.#copiedBytes >= TRIAL_BYTES && lostBytes >= this.#copiedBytes / 2;
  }
}
