import { NO_RECORDS } from '../../core/hash-tree/leaf-hashes.js';
import { cutSpans, type HashedKey, type KeyBounds } from '../../core/hash-tree/spans.js';
import type { DecodedHead } from '../../core/version/record-codec.js';
import type { HeadEntry } from '../../env/storage.js';
import { compareBytes } from '../../stdx/bytes.js';
import type { ReadCost } from '../read-limit.js';
import { decodeHead } from '../read-many.js';
import { itemHash } from './item-hash.js';
import type { PageScanner } from './page-scanner.js';
import type { LeafChange, Watch } from './page-watch.js';
import { SlotSpans } from './slot-spans.js';
import type { SpanLimits } from './span-table.js';

/** A record's head, and its contribution to the hash tree if it is readable. */
export interface HashedHead extends HashedKey {
  readonly record: DecodedHead;
}

/** Decodes and hashes all entries, and adds them to `cost`. @throws KvError */
export async function hashHeads(
  entries: AsyncIterable<HeadEntry>,
  cost: ReadCost,
): Promise<readonly HashedHead[]> {
  const heads: HashedHead[] = [];
  for await (const { key, head } of entries) {
    const record = decodeHead(key, head);
    const hash = typeof record === 'object' ? itemHash(key, record) : NO_RECORDS;
    heads.push({ key, record, hash });
    cost.entries += 1;
    cost.bytes += key.length + head.bytes.length;
    const resting = cost.rest?.();
    if (resting !== undefined) await resting;
  }
  return heads;
}

/**
 * Computes the spans of a key range while batches continue to change it. Each step reads a few
 * thousand heads from a new snapshot, so a range of any size holds no snapshot for long. It must be
 * registered as a watch.
 */
export class RangeScan implements Watch {
  /** The current state of the records below the cursor. */
  readonly spans = new SlotSpans();
  /** A record was unreadable, or an unreadable one was replaced. The hashes are then wrong. */
  unreliable: 'corrupt' | 'unknown' | undefined;
  readonly #range: KeyBounds;
  readonly #limits: SpanLimits;
  #cursor: Uint8Array;
  /** Changes at or above the cursor since the snapshot of the current step. */
  #missed: LeafChange[] | undefined;

  constructor(range: KeyBounds, limits: SpanLimits) {
    this.#range = range;
    this.#limits = limits;
    this.#cursor = range.gte;
  }

  get isDone(): boolean {
    return this.unreliable !== undefined || this.#cursor === this.#range.lt;
  }

  observe(change: LeafChange): void {
    const { dataKey } = change;
    const { gte, lt } = this.#range;
    if (compareBytes(dataKey, gte) < 0 || compareBytes(dataKey, lt) >= 0) return;
    if (change.isUnreadable) this.unreliable = 'unknown';
    if (compareBytes(dataKey, this.#cursor) >= 0) this.#missed?.push(change);
    else this.spans.change(this.spans.indexOf(dataKey), change.hash, change.records);
  }

  /** Reads the next heads and returns them. @throws KvError */
  async step(scanner: PageScanner, cost: ReadCost): Promise<readonly HashedHead[]> {
    const { slotRecords, spanRecords } = this.#limits;
    const range = { gte: this.#cursor, lt: this.#range.lt, limit: slotRecords + 1 };
    const missed: LeafChange[] = [];
    const entries = await scanner.snapshot(range, () => (this.#missed = missed));
    const heads = await hashHeads(entries, cost);
    if (heads.some(({ record }) => typeof record === 'string')) this.unreliable ??= 'corrupt';
    const spans = [...cutSpans(this.#cursor, heads, spanRecords)];
    // The last span of a full page may continue, so the next step reads it again.
    const unfinished = heads.length > slotRecords ? spans.pop() : undefined;
    this.#cursor = unfinished?.start ?? range.lt;
    this.spans.splice(this.spans.length, this.spans.length, spans);
    this.#missed = undefined;
    for (const change of missed) this.observe(change);
    return heads;
  }
}
