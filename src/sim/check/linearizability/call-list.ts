import type { TimedOperation } from './model.js';

/** The call of an operation, or its return. */
export interface Entry {
  /** Index of the call in start order. */
  readonly call: number;
  readonly kind: 'call' | 'return';
  readonly at: number;
}

/**
 * The calls and returns of a history in time order, as a doubly linked list. A call and its return
 * are removed together and restored in reverse order, in O(1). A call that starts where another
 * ends overlaps with it.
 */
export class CallList {
  /** The position before the first entry. */
  readonly head: number;
  readonly #entries: readonly Entry[];
  readonly #next: Int32Array;
  readonly #previous: Int32Array;
  /** List positions of each call and of its return. */
  readonly #calls: Int32Array;
  readonly #returns: Int32Array;

  /** `calls` must be in start order. */
  constructor(calls: readonly TimedOperation<unknown>[]) {
    this.#entries = calls
      .flatMap(({ startAt, endAt }, call): Entry[] => [
        { call, kind: 'call', at: startAt },
        { call, kind: 'return', at: endAt },
      ])
      .sort((a, b) => a.at - b.at || Number(a.kind === 'return') - Number(b.kind === 'return'));
    const length = this.#entries.length;
    this.head = length;
    this.#next = Int32Array.from({ length: length + 1 }, (_, i) => (i === length ? 0 : i + 1));
    this.#previous = Int32Array.from({ length: length + 1 }, (_, i) => (i === 0 ? length : i - 1));
    this.#calls = new Int32Array(calls.length);
    this.#returns = new Int32Array(calls.length);
    for (const [i, { call, kind }] of this.#entries.entries())
      (kind === 'call' ? this.#calls : this.#returns)[call] = i;
  }

  /** The next position, wrapping to the head after the last entry. */
  after(position: number): number {
    return this.#next[position]!;
  }

  entry(position: number): Entry {
    return this.#entries[position]!;
  }

  lift(call: number): void {
    this.#unlink(this.#calls[call]!);
    this.#unlink(this.#returns[call]!);
  }

  /** Undoes the last `lift`, which must have removed this call. */
  restore(call: number): void {
    this.#link(this.#returns[call]!);
    this.#link(this.#calls[call]!);
  }

  #unlink(position: number): void {
    this.#next[this.#previous[position]!] = this.#next[position]!;
    this.#previous[this.#next[position]!] = this.#previous[position]!;
  }

  #link(position: number): void {
    this.#next[this.#previous[position]!] = position;
    this.#previous[this.#next[position]!] = position;
  }
}
