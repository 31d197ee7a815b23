import { assert } from './assert.js';

/** Cache limits. `sizeOf` is used only with `maxBytes`. */
export interface LruLimits<V> {
  readonly maxEntries: number;
  readonly maxBytes?: number;
  readonly sizeOf?: (value: V) => number;
}

interface Entry<V> {
  readonly value: V;
  readonly sizeBytes: number;
}

/**
 * A bounded map that evicts the least recently used entries. It does not store a value larger than
 * `maxBytes`.
 */
export class LruCache<K, V> {
  readonly #limits: LruLimits<V>;
  readonly #onForgotten: ((key: K) => void) | undefined;
  readonly #maxBytes: number;
  // A Map iterates in insertion order and each use reinserts, so the first entry is the least
  // recently used.
  readonly #entries = new Map<K, Entry<V>>();
  #sizeBytes = 0;

  /** `onForgotten` is called for evictions, but not for deletions. */
  constructor(limits: LruLimits<V>, onForgotten?: (key: K) => void) {
    assert(limits.maxEntries > 0, 'a cache needs room for one entry');
    assert(
      (limits.maxBytes === undefined) === (limits.sizeOf === undefined),
      'maxBytes and sizeOf go together',
    );
    this.#limits = limits;
    this.#onForgotten = onForgotten;
    this.#maxBytes = limits.maxBytes ?? Infinity;
  }

  get size(): number {
    return this.#entries.size;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** Returns the value and marks it most recently used. */
  get(key: K): V | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    return entry.value;
  }

  /** Whether the key is cached. Does not count as a use. */
  has(key: K): boolean {
    return this.#entries.has(key);
  }

  /** Stores `value` as the most recently used entry, evicting others as needed. */
  set(key: K, value: V): void {
    this.delete(key);
    const sizeBytes = this.#limits.sizeOf?.(value) ?? 0;
    // Otherwise an oversized value would evict everything, and then itself.
    if (sizeBytes > this.#maxBytes) return;
    this.#entries.set(key, { value, sizeBytes });
    this.#sizeBytes += sizeBytes;
    for (const oldest of this.#entries.keys()) {
      if (this.#fits()) return;
      this.delete(oldest);
      this.#onForgotten?.(oldest);
    }
  }

  /** Removes the key and returns whether it was present. */
  delete(key: K): boolean {
    const entry = this.#entries.get(key);
    if (entry === undefined) return false;
    this.#sizeBytes -= entry.sizeBytes;
    return this.#entries.delete(key);
  }

  clear(): void {
    this.#entries.clear();
    this.#sizeBytes = 0;
  }

  #fits(): boolean {
    return this.#entries.size <= this.#limits.maxEntries && this.#sizeBytes <= this.#maxBytes;
  }
}
