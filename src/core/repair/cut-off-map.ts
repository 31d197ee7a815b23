import type { CutOffRun, CutOffs } from './cut-offs.js';
import { SlotMap, type SlotRun, type ValuedRun } from './slot-map.js';

/** A replica's delete cut-offs and expiry cut-offs. */
interface ReportedCutOffs {
  readonly watermarks: readonly ValuedRun[];
  readonly expired?: readonly ValuedRun[] | undefined;
}

/** The cut-offs of each slot of a repair. They are 0 by default. */
export class CutOffMap {
  readonly #deleted = new SlotMap();
  readonly #expired = new SlotMap();

  /** Returns the highest cut-offs that any of the replicas has. */
  static highestOf(replicas: readonly ReportedCutOffs[]): CutOffMap {
    const map = new CutOffMap();
    for (const { watermarks, expired = [] } of replicas) {
      for (const run of watermarks) map.#deleted.raise(run, run.value);
      for (const run of expired) map.#expired.raise(run, run.value);
    }
    return map;
  }

  /** Returns the same cut-offs for all these slots. */
  static of(runs: readonly SlotRun[], { deletedMs, expiredMs }: CutOffs): CutOffMap {
    const at = (value: number) => runs.map(({ from, to }) => ({ from, to, value }));
    return CutOffMap.highestOf([{ watermarks: at(deletedMs), expired: at(expiredMs) }]);
  }

  at(slot: number): CutOffs {
    return { deletedMs: this.#deleted.at(slot), expiredMs: this.#expired.at(slot) };
  }

  /** Returns the slots that have cut-offs, in order. */
  runs(): readonly CutOffRun[] {
    return this.#deleted
      .runs()
      .flatMap((run) =>
        this.#expired
          .within(run)
          .map(({ from, to, value }) => ({ from, to, deletedMs: run.value, expiredMs: value })),
      );
  }

  /** Lowers both cut-offs of a run to at most `ms`. */
  cap(run: SlotRun, ms: number): void {
    for (const map of [this.#deleted, this.#expired])
      for (const part of map.within(run)) if (part.value > ms) map.set(part, ms);
  }

  /** Whether a replica has a lower cut-off in any slot. */
  exceeds(replica: ReportedCutOffs): boolean {
    const own = CutOffMap.highestOf([replica]);
    return this.runs().some(
      (run) => own.#deleted.lowest(run) < run.deletedMs || own.#expired.lowest(run) < run.expiredMs,
    );
  }
}
