import { assert } from '../../stdx/assert.js';
import { SLOT_COUNT } from '../ring/token.js';

/** The slots in [from, to). A run never wraps around the ring. */
export interface SlotRun {
  readonly from: number;
  readonly to: number;
}

/** Some slots of one namespace. */
export interface NamespaceSlots {
  readonly namespace: number;
  readonly runs: readonly SlotRun[];
}

/** Slots that share a value. */
export interface ValuedRun extends SlotRun {
  readonly value: number;
}

/**
 * Maps each ring slot to a number, 0 by default. Run-length encoded, because adjacent slots usually
 * share a value. Nodes use it for a namespace's repair progress and repair times.
 */
export class SlotMap {
  /** Covers 0 to SLOT_COUNT in order, without gaps. Adjacent runs have different values. */
  #runs: ValuedRun[];

  /** @param runs ascending and non-overlapping; gaps get the value 0 */
  constructor(runs: readonly ValuedRun[] = []) {
    const pieces: ValuedRun[] = [];
    let end = 0;
    for (const run of runs) {
      assert(run.from >= end && run.to <= SLOT_COUNT, 'runs are in order and within the ring');
      pieces.push({ from: end, to: run.from, value: 0 }, run);
      end = Math.max(end, run.to);
    }
    this.#runs = merged([...pieces, { from: end, to: SLOT_COUNT, value: 0 }]);
  }

  /** The value of one slot. */
  at(slot: number): number {
    return this.#runs[this.#indexOf(slot)]!.value;
  }

  /** Returns the non-zero runs in order, with equal neighbours merged. */
  runs(): readonly ValuedRun[] {
    return this.#runs.filter(({ value }) => value !== 0);
  }

  /** The parts of a run, in order, zeros included. */
  within({ from, to }: SlotRun): readonly ValuedRun[] {
    const parts: ValuedRun[] = [];
    if (from >= to) return parts;
    for (let i = this.#indexOf(from); i < this.#runs.length && this.#runs[i]!.from < to; i++) {
      const run = this.#runs[i]!;
      parts.push({ from: Math.max(run.from, from), to: Math.min(run.to, to), value: run.value });
    }
    return parts;
  }

  /** The smallest value of a run; Infinity when it is empty. */
  lowest({ from, to }: SlotRun): number {
    let lowest = Infinity;
    if (from >= to) return lowest;
    for (let i = this.#indexOf(from); i < this.#runs.length && this.#runs[i]!.from < to; i++)
      lowest = Math.min(lowest, this.#runs[i]!.value);
    return lowest;
  }

  /** Sets every slot in a run to `value`. */
  set(run: SlotRun, value: number): void {
    this.#change(run, () => value);
  }

  /** Raises every slot in a run to at least `value`. */
  raise(run: SlotRun, value: number): void {
    this.#change(run, (old) => Math.max(old, value));
  }

  #change(run: SlotRun, next: (old: number) => number): void {
    assert(run.from >= 0 && run.to <= SLOT_COUNT, 'the run is within the ring');
    if (run.from >= run.to) return;
    const changed = this.within(run).map(({ from, to, value }) => ({
      from,
      to,
      value: next(value),
    }));
    const first = this.#indexOf(run.from);
    const last = this.#indexOf(run.to - 1);
    const head = this.#runs[first]!;
    const tail = this.#runs[last]!;
    const before = { from: head.from, to: run.from, value: head.value };
    const after = { from: run.to, to: tail.to, value: tail.value };
    // Include one neighbour on each side, because it may now merge with the changed run.
    const start = Math.max(0, first - 1);
    const stop = Math.min(this.#runs.length, last + 2);
    const pieces = [
      ...this.#runs.slice(start, first),
      before,
      ...changed,
      after,
      ...this.#runs.slice(last + 1, stop),
    ];
    this.#runs.splice(start, stop - start, ...merged(pieces));
  }

  /** Returns the index of the run that contains a slot. */
  #indexOf(slot: number): number {
    let low = 0;
    let high = this.#runs.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#runs[middle]!.from <= slot) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}

/** Merges adjacent runs with equal values and drops empty runs. */
function merged(runs: readonly ValuedRun[]): ValuedRun[] {
  const result: ValuedRun[] = [];
  for (const run of runs) {
    const last = result.at(-1);
    if (run.from >= run.to) continue;
    if (last?.value === run.value)
      result[result.length - 1] = { from: last.from, to: run.to, value: run.value };
    else result.push(run);
  }
  return result;
}
