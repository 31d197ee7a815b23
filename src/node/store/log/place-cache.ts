import type { Place } from './index-entry.js';

/** Keys per generation. The cache holds two generations. */
const GENERATION_KEYS = 32_768;
/** Reads stop adding to a generation at this size, because only a write may start the next one. */
const MOST_KEYS = 2 * GENERATION_KEYS;

/** A record's location: `none` if it does not exist, `index` if it is a format 1 value. */
export type KnownPlace = Place | 'none' | 'index';

/**
 * Caches the locations of recently used records, which saves an index lookup for overwrites and for
 * reads of large values. It is never stale: every write updates it, and a read result is cached
 * only if no write intervened.
 */
export class PlaceCache {
  #young = new Map<string, KnownPlace>();
  #old = new Map<string, KnownPlace>();
  #generation = 0;

  get(key: string): KnownPlace | undefined {
    return this.#young.get(key) ?? this.#old.get(key);
  }

  /** Records a key's location after a write. */
  set(key: string, place: KnownPlace): void {
    this.#young.set(key, place);
  }

  /**
   * Evicts the old generation when the young one is full. Call it only between batches, so that a
   * batch keeps every location it looked up.
   */
  age(): void {
    if (this.#young.size < GENERATION_KEYS) return;
    this.#old = this.#young;
    this.#young = new Map();
    this.#generation += 1;
  }

  /**
   * Returns a callback that caches read results. Call this before reading the index, then call the
   * callback for each key read.
   */
  reading(): (key: string, place: KnownPlace) => void {
    const generation = this.#generation;
    return (key, place) => {
      if (this.#young.size >= MOST_KEYS) return;
      // Any intervening write is still cached, unless its generation has been evicted.
      if (this.#generation <= generation + 1 && this.get(key) === undefined) this.set(key, place);
    };
  }
}
