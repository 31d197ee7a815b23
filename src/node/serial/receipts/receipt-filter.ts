import { murmur3_x86_32 } from '../../../stdx/murmur3.js';
import { isLostIds, isUserId, timeOfId } from './receipts.js';

const BUCKETS = 16_384;

/**
 * Proves without a disk read that a generated id has no receipt entry on this replica. Such an id holds
 * the time when it was first sent, which for a new request is later than that of any stored id in its
 * hash bucket. A wrong clock only costs reads.
 */
export class ReceiptFilter {
  #latestMs: Float64Array | undefined;
  #isComplete = false;
  /** Whether the receipt of `LOST_IDS` was noted since the last sweep. */
  #hasLostIds = false;
  #written = 0;

  /** The receipts that commits have written since the start. */
  get written(): number {
    return this.#written;
  }

  /** Call it before a commit writes a receipt. */
  noteWritten(id: Uint8Array): void {
    this.#written += 1;
    this.note(id);
  }

  /** Call it before a receipt is adopted, and for each one found on disk. */
  note(id: Uint8Array): void {
    if (isLostIds(id)) [this.#hasLostIds, this.#isComplete] = [true, false];
    if (isUserId(id)) return;
    const latestMs = (this.#latestMs ??= new Float64Array(BUCKETS));
    const bucket = bucketOf(id);
    latestMs[bucket] = Math.max(latestMs[bucket]!, timeOfId(id));
  }

  /** Call it when all stored receipts have been noted. */
  complete(): void {
    this.#isComplete = !this.#hasLostIds;
    this.#hasLostIds = false;
  }

  /** False only if no partition has the receipt of `LOST_IDS`. */
  get mayHaveLostIds(): boolean {
    return !this.#isComplete;
  }

  /** True only if the id certainly has no receipt here. False means that the disk must be read. */
  isAbsent(id: Uint8Array): boolean {
    return (
      this.#isComplete && !isUserId(id) && timeOfId(id) > (this.#latestMs?.[bucketOf(id)] ?? 0)
    );
  }
}

function bucketOf(id: Uint8Array): number {
  return murmur3_x86_32(id, 0) % BUCKETS;
}
