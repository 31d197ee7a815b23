import { byteText } from './byte-text.js';
import { equalBytes } from './bytes.js';
import { ChurnMap } from './churn-map.js';
import { murmur3_x86_32 } from './murmur3.js';

interface Entry<V> {
  readonly key: Uint8Array;
  readonly space: number;
  readonly value: V;
}

/**
 * A `ChurnMap` whose keys are bytes, which must not change while it holds them. Equal keys in
 * different spaces are different keys.
 *
 * V8 looks up each new string key of a `Map` in its table of all names, and that takes four times as
 * long as a hash. So a key is stored under its hash, and under its text only if that hash is taken.
 */
export class ByteMap<V> {
  readonly #entries = new ChurnMap<number | string, Entry<V>>();
  #texts = 0;

  get size(): number {
    return this.#entries.size;
  }

  get(key: Uint8Array, space = 0): V | undefined {
    const first = this.#entries.get(hashOf(key, space));
    if (isFor(first, key, space)) return first.value;
    return this.#texts === 0 ? undefined : this.#entries.get(textOf(key, space))?.value;
  }

  set(key: Uint8Array, value: V, space = 0): void {
    const name = this.#nameOf(key, space);
    if (typeof name === 'string' && this.#entries.get(name) === undefined) this.#texts += 1;
    this.#entries.set(name, { key, space, value });
  }

  delete(key: Uint8Array, space = 0): void {
    const name = this.#nameOf(key, space);
    if (typeof name === 'string' && this.#entries.get(name) !== undefined) this.#texts -= 1;
    this.#entries.delete(name);
  }

  /** Iterates in insertion order, without a copy. The loop may delete the current entry. */
  *values(): Generator<V, void, undefined> {
    for (const [, { value }] of this.#entries) yield value;
  }

  /** Returns where a key is stored, or would be. */
  #nameOf(key: Uint8Array, space: number): number | string {
    const hash = hashOf(key, space);
    const first = this.#entries.get(hash);
    if (first === undefined ? this.#texts === 0 : isFor(first, key, space)) return hash;
    const text = textOf(key, space);
    return first === undefined && this.#entries.get(text) === undefined ? hash : text;
  }
}

/** It has 30 bits, so that V8 does not allocate it. */
function hashOf(key: Uint8Array, space: number): number {
  return murmur3_x86_32(key, space) >>> 2;
}

function textOf(key: Uint8Array, space: number): string {
  return `${space} ${byteText(key)}`;
}

function isFor<V>(entry: Entry<V> | undefined, key: Uint8Array, space: number): entry is Entry<V> {
  return entry?.space === space && equalBytes(entry.key, key);
}
