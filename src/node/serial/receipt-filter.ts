import { readU48be } from '../../stdx/bytes.js';
import { murmur3_x86_32 } from '../../stdx/murmur3.js';
import { isUserId } from './receipts.js';

const BUCKETS = 16_384;

/**
 * Proves without a disk read that a generated id has no receipt on this replica. Such an id holds
 * the time of its first attempt, which for a new request is later than that of any stored id in its
 * hash bucket. A wrong clock only costs reads.
 */
export class ReceiptFilter {
  #latestMs: Float64Array | undefined;
  #isComplete = false;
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
    if (isUserId(id)) return;
    const latestMs = (this.#latestMs ??= new Float64Array(BUCKETS));
    const bucket = bucketOf(id);
    latestMs[bucket] = Math.max(latestMs[bucket]!, timeOf(id));
  }

  /** Call it once all receipts from before this start have been noted. */
  complete(): void {
    this.#isComplete = true;
  }

  /** True only if the id certainly has no receipt here. False means that the disk must be read. */
  isAbsent(id: Uint8Array): boolean {
    return this.#isComplete && !isUserId(id) && timeOf(id) > (this.#latestMs?.[bucketOf(id)] ?? 0);
  }
}

function bucketOf(id: Uint8Array): number {
  return murmur3_x86_32(id, 0) % BUCKETS;
}

function timeOf(id: Uint8Array): number {
  return id.length > 6 ? readU48be(id, 1) : 0;
}
