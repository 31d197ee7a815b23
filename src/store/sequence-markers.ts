import type { BatchOperation, Storage } from '../env/storage.js';
import { StoreDamage } from '../env/store-damage.js';
import { markerKey, MARKERS, sealU48, sequenceOf, unsealU48 } from './system-keys.js';

/** Maximum old markers deleted per batch. A batch adds one, so deletion catches up. */
const DELETED_PER_BATCH = 4;

/** The stored markers, one for every batch from `low` to `last`. Both are zero in a new store. */
export interface MarkerWindow {
  readonly low: number;
  readonly last: number;
}

/**
 * Numbers batches consecutively and adds a marker to each. The record log detects a missing batch by
 * its own frame numbers, so only the newest marker is kept. A format 1 store has a long window of
 * markers, because LevelDB silently skips damage in the middle of its write log.
 */
export class SequenceMarkers {
  #low: number;
  #last: number;
  /** The markers of earlier runs stay until this run has written a batch. */
  #deletableTo: number;

  constructor(found: MarkerWindow) {
    this.#low = Math.max(1, found.low);
    this.#last = found.last;
    this.#deletableTo = this.#low - 1;
  }

  /** The most recently assigned batch number. */
  get last(): number {
    return this.#last;
  }

  /** Numbers a batch, and returns its marker and the deletions of obsolete markers. */
  stamp(): readonly BatchOperation[] {
    const operations: BatchOperation[] = [];
    for (let i = 0; i < DELETED_PER_BATCH && this.#low <= this.#deletableTo; i++) {
      operations.push({ type: 'del', key: markerKey(this.#low) });
      this.#low += 1;
    }
    this.#last += 1;
    const key = markerKey(this.#last);
    operations.push({ type: 'put', key, value: sealU48(key, this.#low) });
    this.#deletableTo = this.#last;
    return operations;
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
    if (sequenceOf(key) !== expected) throw missingBatches(expected, sequenceOf(key) - 1);
    expected += 1;
  }
  return newest;
}

function missingBatches(from: number, to: number): StoreDamage {
  const subject = from === to ? `Batch ${from} is` : `Batches ${from} to ${to} are`;
  return new StoreDamage(`${subject} missing from the store`);
}

/** Returns the error for a damaged piece of store state. */
export function damaged(what: string): StoreDamage {
  return new StoreDamage(`The store's ${what} is damaged`);
}
