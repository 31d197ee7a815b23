import {
  decodeRecordHead,
  decodeVerifiedRecord,
  RECORD_HEAD,
} from '../core/version/record-codec.js';
import type { RecordHead, StoredRecord } from '../core/version/record.js';
import type { Metrics } from '../env/metrics.js';
import { ByteCache, cacheHash, ChangeMarks } from '../stdx/byte-cache.js';
import { readU32be, writeU32be } from '../stdx/bytes.js';
import type { RecordChange } from './record-change.js';

/** A cached head is followed by the length of its record. */
const LENGTH_AT = RECORD_HEAD.start + RECORD_HEAD.end;
const scratch = new Uint8Array(LENGTH_AT + 4);
/** The share of the capacity for heads. */
const HEAD_SHARE = 1 / 8;
const MISSES = 65_536;

/**
 * Caches verified, durable records of one shard. It is never stale: a key is removed before its
 * batch is written, and the result of a read that overlapped that batch is not cached.
 *
 * Heads are cached on every read and live write. They answer digest reads and spare an overwrite its
 * lookup. Once the cache has filled, a value is cached only if caching it at its previous miss would
 * have led to a hit, so a pass over cold keys does not evict hot ones.
 */
export class RecordCache {
  readonly #heads: ByteCache;
  readonly #values: ByteCache;
  readonly #valueBytes: number;
  readonly #marks: ChangeMarks;
  /** Pairs of a key's hash and `#missedBytes` at its last miss. */
  readonly #lastMisses = new Float64Array(2 * MISSES);
  #missedBytes = 0;
  #batches = 0;
  #hits = 0;
  #misses = 0;

  constructor(capacityBytes: number, metrics: Metrics) {
    this.#valueBytes = capacityBytes * (1 - HEAD_SHARE);
    this.#marks = new ChangeMarks(capacityBytes);
    this.#heads = new ByteCache(capacityBytes * HEAD_SHARE, 64);
    this.#values = new ByteCache(this.#valueBytes, 512);
    metrics.counterFrom(
      { name: 'kv_store_cache_hits_total', help: 'Lookups that the record cache answered.' },
      () => this.#hits,
    );
    metrics.counterFrom(
      { name: 'kv_store_cache_misses_total', help: 'Lookups that missed the record cache.' },
      () => this.#misses,
    );
  }

  /** The number of durable batches. Take it before a storage read, and pass it to `offer`. */
  get batches(): number {
    return this.#batches;
  }

  record(dataKey: Uint8Array): StoredRecord | undefined {
    const bytes = this.#values.get(dataKey, cacheHash(dataKey));
    return this.#countLookup(bytes && decodeVerifiedRecord(bytes));
  }

  head(dataKey: Uint8Array): RecordHead | undefined {
    const bytes = this.#heads.get(dataKey, cacheHash(dataKey));
    // With its length, the head of a record of that size would pass for the whole record.
    const head = bytes?.subarray(0, LENGTH_AT);
    return this.#countLookup(bytes && head && decodeRecordHead(head, readU32be(bytes, LENGTH_AT)));
  }

  offerHead(dataKey: Uint8Array, head: RecordHead, batches: number): void {
    const hash = cacheHash(dataKey);
    if (!this.#marks.isChangedAfter(hash, batches)) this.#setHead(dataKey, hash, head);
  }

  offerRecord(dataKey: Uint8Array, { encoded }: StoredRecord, batches: number): void {
    const hash = cacheHash(dataKey);
    const misses = this.#lastMisses;
    const at = 2 * (hash % MISSES);
    const lastMiss = misses[at] === hash ? misses[at + 1]! : 0;
    const isHot = this.#missedBytes - lastMiss < this.#valueBytes;
    misses[at] = hash;
    misses[at + 1] = this.#missedBytes += encoded.length;
    if (isHot && !this.#marks.isChangedAfter(hash, batches))
      this.#values.set(dataKey, hash, encoded);
  }

  /** Removes a key that the next batch changes, or whose record is corrupt on disk. */
  invalidate(dataKey: Uint8Array): void {
    const hash = cacheHash(dataKey);
    this.#marks.mark(hash, this.#batches + 1);
    this.#heads.delete(hash);
    this.#values.delete(hash);
  }

  /** Call it when a batch is durable, before the next one is built. */
  written(changes: readonly RecordChange[]): void {
    this.#batches += 1;
    for (const { dataKey, after, isCold } of changes)
      if (after !== undefined && isCold !== true) this.#setHead(dataKey, cacheHash(dataKey), after);
  }

  #setHead(
    dataKey: Uint8Array,
    hash: number,
    { header, checksum, encodedBytes }: RecordHead,
  ): void {
    const length = Math.min(RECORD_HEAD.start, header.length);
    for (let i = 0; i < length; i++) scratch[i] = header[i]!;
    writeU32be(scratch, RECORD_HEAD.start, checksum);
    writeU32be(scratch, LENGTH_AT, encodedBytes);
    this.#heads.set(dataKey, hash, scratch);
  }

  #countLookup<R extends RecordHead>(decoded: R | string | undefined): R | undefined {
    if (typeof decoded === 'object') {
      this.#hits += 1;
      return decoded;
    }
    this.#misses += 1;
    return undefined;
  }
}
