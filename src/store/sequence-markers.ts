import { LIMITS } from '../core/limits.js';
import { STORE_LIMITS } from '../core/store-limits.js';
import type { BatchOperation, Storage } from '../env/storage.js';
import { StoreDamage } from '../env/store-damage.js';
import { FifoQueue } from '../stdx/fifo-queue.js';
import { markerKey, MARKERS, sealU48, sequenceOf, unsealU48 } from './system-keys.js';

/**
 * Log growth is sampled at this interval, so markers become deletable in steps of this many bytes.
 */
const NOTE_BYTES = 1024 * 1024;
/** Maximum old markers deleted per batch. A batch adds one, so deletion catches up. */
const DELETED_PER_BATCH = 4;

/** The stored markers, one for every batch from `low` to `last`. Both are zero in a new store. */
export interface MarkerWindow {
  readonly low: number;
  readonly last: number;
}

/**
 * Returns how many bytes must be written after a marker before it can be deleted.
 *
 * A batch can be lost while it is in a LevelDB log and not yet in a table. LevelDB keeps at most
 * two logs, for the current and previous memtables, and closes a log when its memtable exceeds the
 * write buffer. A log therefore holds at most one write buffer plus the batch that overflowed it.
 * The count excludes log overhead, so it errs towards keeping markers.
 */
export function markerWindowBytes(writeBufferBytes: number): number {
  const treeBytes = STORE_LIMITS.treePagesPerFullBatch * 8192;
  const largestBatch = STORE_LIMITS.writerBatchBytes + LIMITS.valueBytesHard + treeBytes;
  return 2 * (writeBufferBytes + largestBatch);
}

/**
 * Numbers batches consecutively and adds a marker to each, so that a gap in the log is detectable.
 * LevelDB silently skips damage in the middle of its log, which drops the affected batches along
 * with their markers.
 */
export class SequenceMarkers {
  readonly #windowBytes: number;
  readonly #notes = new FifoQueue<{ readonly sequence: number; readonly bytes: number }>();
  #low: number;
  #last: number;
  #bytes = 0;
  #notedBytes = 0;
  #deletableTo: number;

  constructor(found: MarkerWindow, windowBytes: number) {
    this.#windowBytes = windowBytes;
    this.#low = Math.max(1, found.low);
    this.#last = found.last;
    this.#deletableTo = this.#low - 1;
    this.#notes.push({ sequence: found.last, bytes: 0 });
  }

  /** The most recently assigned batch number. */
  get last(): number {
    return this.#last;
  }

  /**
   * Numbers a batch of `batchBytes`, and returns the operations to add to it: its marker and
   * deletions of obsolete markers.
   */
  stamp(batchBytes: number): readonly BatchOperation[] {
    const operations: BatchOperation[] = [];
    for (let i = 0; i < DELETED_PER_BATCH && this.#low <= this.#deletableTo; i++) {
      operations.push({ type: 'del', key: markerKey(this.#low) });
      this.#low += 1;
    }
    this.#last += 1;
    const key = markerKey(this.#last);
    operations.push({ type: 'put', key, value: sealU48(key, this.#low) });
    this.#grow(batchBytes);
    return operations;
  }

  #grow(batchBytes: number): void {
    this.#bytes += batchBytes;
    if (this.#bytes - this.#notedBytes >= Math.min(NOTE_BYTES, this.#windowBytes)) {
      this.#notes.push({ sequence: this.#last, bytes: this.#bytes });
      this.#notedBytes = this.#bytes;
    }
    for (let note = this.#notes.peek(); note !== undefined; note = this.#notes.peek()) {
      if (this.#bytes - note.bytes < this.#windowBytes) return;
      this.#deletableTo = note.sequence;
      this.#notes.shift();
    }
  }
}

/**
 * Reads the marker window and checks that it has no gaps.
 * @throws StoreDamage when a batch is missing
 */
export async function readMarkers(storage: Storage): Promise<MarkerWindow> {
  let newest: MarkerWindow | undefined;
  for await (const { key, value } of storage.iterate({ ...MARKERS, reverse: true, limit: 1 })) {
    const low = unsealU48(key, value);
    if (low === undefined) throw damaged(`marker ${sequenceOf(key)}`);
    newest = { low, last: sequenceOf(key) };
  }
  if (newest === undefined) return { low: 0, last: 0 };
  let expected = newest.low;
  for await (const { key } of storage.iterate({ ...MARKERS, gte: markerKey(newest.low) })) {
    if (sequenceOf(key) !== expected) throw gap(expected, sequenceOf(key) - 1);
    expected += 1;
  }
  return newest;
}

function gap(from: number, to: number): StoreDamage {
  const subject = from === to ? `Batch ${from} is` : `Batches ${from} to ${to} are`;
  return new StoreDamage(`${subject} missing from the store`);
}

/** Returns the error for a damaged piece of store state. */
export function damaged(what: string): StoreDamage {
  return new StoreDamage(`The store's ${what} is damaged`);
}
