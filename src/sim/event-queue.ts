/**
 * A queue of events ordered by due time, then by insertion order. The binary heap keeps times in a
 * separate array, so comparisons never load an event.
 */
export class EventQueue<T> {
  readonly #times: number[] = [];
  readonly #sequences: number[] = [];
  readonly #events: T[] = [];
  #added = 0;

  /** Due time of the next event, or undefined if the queue is empty. */
  nextMs(): number | undefined {
    return this.#times[0];
  }

  /** Returns the next event without removing it. */
  peek(): T | undefined {
    return this.#events[0];
  }

  add(atMs: number, event: T): void {
    let place = this.#times.length;
    while (place > 0) {
      const parent = (place - 1) >> 1;
      // On a tie the parent wins: it was added earlier.
      if (this.#times[parent]! <= atMs) break;
      this.#move(parent, place);
      place = parent;
    }
    this.#times[place] = atMs;
    this.#sequences[place] = this.#added++;
    this.#events[place] = event;
  }

  /** Removes and returns the next event. */
  take(): T | undefined {
    const last = this.#times.length - 1;
    if (last < 0) return undefined;
    const next = this.#events[0];
    let place = 0;
    for (let child = 1; child < last; child = 2 * place + 1) {
      if (child + 1 < last && this.#isBefore(child + 1, child)) child += 1;
      if (this.#isBefore(last, child)) break;
      this.#move(child, place);
      place = child;
    }
    this.#move(last, place);
    this.#times.pop();
    this.#sequences.pop();
    this.#events.pop();
    return next;
  }

  #isBefore(a: number, b: number): boolean {
    const aMs = this.#times[a]!;
    const bMs = this.#times[b]!;
    return aMs === bMs ? this.#sequences[a]! < this.#sequences[b]! : aMs < bMs;
  }

  /** One statement per array: a shared helper makes V8 box the times. */
  #move(from: number, to: number): void {
    this.#times[to] = this.#times[from]!;
    this.#sequences[to] = this.#sequences[from]!;
    this.#events[to] = this.#events[from]!;
  }
}
