/** Deletions between two renewals of an almost empty map. */
const MIN_DELETIONS = 64;

/**
 * A map for entries that come and go at a high rate. Once a `Map` is old, V8 keeps the values of its
 * discarded tables alive until the next full garbage collection. This one is copied before it ages.
 */
export class ChurnMap<K, V> {
  #map = new Map<K, V>();
  #deletions = 0;

  get size(): number {
    return this.#map.size;
  }

  get(key: K): V | undefined {
    return this.#map.get(key);
  }

  set(key: K, value: V): void {
    this.#map.set(key, value);
  }

  delete(key: K): void {
    if (!this.#map.delete(key) || ++this.#deletions < MIN_DELETIONS + 2 * this.#map.size) return;
    this.#map = new Map(this.#map);
    this.#deletions = 0;
  }

  /** Iterates without a copy. The loop may delete the current entry. */
  [Symbol.iterator](): Iterator<[K, V]> {
    return this.#map.entries();
  }

  /** Returns a snapshot of the keys. */
  keys(): K[] {
    return [...this.#map.keys()];
  }

  /** Returns a snapshot, in insertion order. */
  entries(): [K, V][] {
    return [...this.#map];
  }
}
