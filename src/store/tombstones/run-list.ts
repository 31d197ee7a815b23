import { higherOf } from '../../core/serial/paxos-rules.js';
import type { RecordHead } from '../../core/version/record.js';
import type { Version } from '../../core/version/version.js';
import type { KeyBounds } from '../../env/storage.js';
import { compareBytes, copyBytes } from '../../stdx/bytes.js';
import { keyAfter } from '../background-store.js';

/** Data keys that hold only tombstones, and values that expire by `endMs`. */
export interface DeadRun extends KeyBounds {
  /** 0 if it holds only tombstones. */
  readonly endMs: number;
  /** No record in it has a higher version. */
  readonly newest: Version;
  /** Estimates the records that it saves a scan. */
  readonly weight: number;
}

/** Keeps a bounded number of runs, in order and without overlap. */
export class RunList {
  readonly #capacity: number;
  #runs: DeadRun[] = [];

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  get size(): number {
    return this.#runs.length;
  }

  runAt(dataKey: Uint8Array): DeadRun | undefined {
    const run = this.#runs[this.#indexOf(dataKey)];
    return run !== undefined && compareBytes(run.gte, dataKey) <= 0 ? run : undefined;
  }

  /** Adds a run, and joins it with those that it overlaps. */
  add(run: DeadRun): void {
    const first = this.#indexOf(run.gte);
    let end = first;
    let joined = run;
    let weight = 0;
    for (; end < this.#runs.length && compareBytes(this.#runs[end]!.gte, run.lt) < 0; end++) {
      joined = joinRuns(joined, this.#runs[end]!);
      weight += this.#runs[end]!.weight;
    }
    // A key from a scan would keep its whole page in memory.
    const own = { gte: copyBytes(joined.gte), lt: copyBytes(joined.lt) };
    weight = Math.max(weight, run.weight);
    this.#runs.splice(first, end - first, { ...joined, ...own, weight });
    this.#trim();
  }

  /** Notes a record that is being written. A value splits its run. */
  note(dataKey: Uint8Array, record: Pick<RecordHead, 'tombstone' | 'version'>): void {
    const run = this.runAt(dataKey);
    if (run === undefined) return;
    const at = this.#indexOf(dataKey);
    if (record.tombstone) {
      this.#runs[at] = { ...run, newest: higherOf(run.newest, record.version) };
      return;
    }
    const half = { ...run, weight: run.weight / 2 };
    const parts = [
      { ...half, lt: copyBytes(dataKey) },
      { ...half, gte: keyAfter(dataKey) },
    ];
    this.#runs.splice(at, 1, ...parts.filter(({ gte, lt }) => compareBytes(gte, lt) < 0));
    this.#trim();
  }

  /** Returns the index of the first run that ends above the key. */
  #indexOf(dataKey: Uint8Array): number {
    let low = 0;
    let high = this.#runs.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareBytes(this.#runs[middle]!.lt, dataKey) > 0) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** Drops the lighter half of a full list. The others lose weight, so that unused ones go too. */
  #trim(): void {
    if (this.#runs.length <= this.#capacity) return;
    const median = Float64Array.from(this.#runs, ({ weight }) => weight).sort()[this.size >>> 1]!;
    let ties = this.size / 2 - this.#runs.filter(({ weight }) => weight > median).length;
    this.#runs = this.#runs
      .filter(({ weight }) => weight > median || (weight === median && --ties >= 0))
      .map((run) => ({ ...run, weight: run.weight / 2 }));
  }
}

/** Returns the run from the start of the lower one to the end of the higher one. */
export function joinRuns(a: DeadRun, b: DeadRun): DeadRun {
  return {
    gte: compareBytes(a.gte, b.gte) < 0 ? a.gte : b.gte,
    lt: compareBytes(a.lt, b.lt) < 0 ? b.lt : a.lt,
    endMs: Math.max(a.endMs, b.endMs),
    newest: higherOf(a.newest, b.newest),
    weight: a.weight + b.weight,
  };
}
