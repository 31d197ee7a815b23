import { assert } from './assert.js';

/** Keeps the newest `capacity` items. */
export class RingBuffer<T> {
  readonly #capacity: number;
  readonly #slots: T[] = [];
  #pushed = 0;

  constructor(capacity: number) {
    assert(Number.isInteger(capacity) && capacity > 0, 'a ring buffer needs a capacity');
    this.#capacity = capacity;
  }

  push(item: T): void {
    this.#slots[this.#pushed % this.#capacity] = item;
    this.#pushed += 1;
  }

  /** Returns the items, oldest first. */
  toArray(): T[] {
    const oldest = this.#pushed % this.#capacity;
    if (this.#slots.length < this.#capacity) return [...this.#slots];
    return [...this.#slots.slice(oldest), ...this.#slots.slice(0, oldest)];
  }
}
