/** An item of at most one `LinkedList`, which owns these fields. */
export interface Linked<T> {
  previous: T | undefined;
  next: T | undefined;
}

/**
 * A list in insertion order, for items that come and go at a high rate. A `Set` would reallocate its
 * table, and V8 keeps the items of discarded tables alive until the next full garbage collection.
 */
export class LinkedList<T extends Linked<T>> {
  #first: T | undefined;
  #last: T | undefined;

  get first(): T | undefined {
    return this.#first;
  }

  add(item: T): void {
    item.previous = this.#last;
    if (this.#last === undefined) this.#first = item;
    else this.#last.next = item;
    this.#last = item;
  }

  /** The item must be in this list. */
  delete(item: T): void {
    const { previous, next } = item;
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    item.previous = item.next = undefined;
  }

  toArray(): T[] {
    const items: T[] = [];
    for (let item = this.#first; item !== undefined; item = item.next) items.push(item);
    return items;
  }
}
