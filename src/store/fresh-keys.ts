import type { BatchOperation, RecordStorage } from '../env/storage.js';
import { compareBytes } from '../stdx/bytes.js';
import { keyAfter } from './background-store.js';
import { unreadable } from './read-many.js';
import type { Derivation, RecordChange } from './record-change.js';

/** A seek costs as much as this many lookups. It also reads at most this many stored keys. */
const KEYS_PER_SEEK = 32;

/**
 * Finds the keys of a sorted run that the store lacks by reading their range of the index, which
 * spares the writer a lookup for each.
 *
 * A key is absent if the index did not show it, and no batch has changed it that the index may not
 * have shown yet. The writer itself knows the batch that it is gathering.
 */
export class FreshKeys {
  readonly #keys: readonly Uint8Array[];
  readonly #keysPerSeek: number;
  readonly #isStored: Uint8Array;
  /** The keys in [#next, #searched) have been searched for, and have not reached the writer. */
  #next = 0;
  #searched = 0;

  constructor(keys: readonly Uint8Array[], keysPerSeek = KEYS_PER_SEEK) {
    this.#keysPerSeek = keysPerSeek;
    const isSorted = keys.every((key, at) => at === 0 || compareBytes(keys[at - 1]!, key) < 0);
    this.#keys = isSorted && keys.length >= this.#keysPerSeek ? keys : [];
    this.#isStored = new Uint8Array(this.#keys.length);
  }

  /** Reads the index for as long as that is cheaper than lookups. @throws KvError */
  async search(storage: Pick<RecordStorage, 'iterateHeads'>): Promise<void> {
    const keys = this.#keys;
    try {
      // The second seek is free, because a run may skip a range that the store already holds.
      for (let seeks = 0; this.#searched < keys.length; seeks++) {
        if (this.#searched < (seeks - 1) * this.#keysPerSeek) return;
        const range = { gte: keys[this.#searched]!, lt: keyAfter(keys[keys.length - 1]!) };
        const stored: Uint8Array[] = [];
        for await (const { key } of storage.iterateHeads({ limit: this.#keysPerSeek, ...range }))
          stored.push(key);
        for (const key of stored) this.markStored(key);
        const last = stored[this.#keysPerSeek - 1];
        this.#searched = last === undefined ? keys.length : this.#indexOf(keyAfter(last));
      }
    } catch (error) {
      // The lookups find out which keys a damaged block affects.
      unreadable(error);
    }
  }

  markStored(key: Uint8Array): void {
    const keys = this.#keys;
    if (this.#next >= keys.length || compareBytes(key, keys[this.#next]!) < 0) return;
    if (compareBytes(key, keys[keys.length - 1]!) > 0) return;
    const at = this.#indexOf(key);
    if (compareBytes(key, keys[at]!) === 0) this.#isStored[at] = 1;
  }

  /** Whether a key is certainly absent. Ask for each key at most once, in order. */
  isAbsent(at: number): boolean {
    this.#next = at + 1;
    return at < this.#searched && this.#isStored[at] === 0;
  }

  /** Returns the index of the first key that is not below `key`. */
  #indexOf(key: Uint8Array): number {
    let low = this.#next;
    let high = this.#keys.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareBytes(this.#keys[middle]!, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Shows each batch's changes to the runs that are being merged. */
export class OpenRuns implements Derivation {
  /** A long-lived Set would keep finished runs, and their buffers, until a full garbage collection. */
  #runs: readonly FreshKeys[] = [];

  add(run: FreshKeys): void {
    this.#runs = [...this.#runs, run];
  }

  delete(run: FreshKeys): void {
    this.#runs = this.#runs.filter((other) => other !== run);
  }

  derive(changes: readonly RecordChange[]): readonly BatchOperation[] {
    for (const run of this.#runs) for (const { dataKey } of changes) run.markStored(dataKey);
    return [];
  }
}
