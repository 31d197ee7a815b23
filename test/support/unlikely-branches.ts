import type { Buggify, BuggifyPoint } from '../../src/env/buggify.js';

/** A buggify that a test controls. It fires only at the chosen points, as often as requested. */
export class UnlikelyBranches {
  readonly #left = new Map<BuggifyPoint, number>();
  readonly #taken = new Map<BuggifyPoint, number>();

  readonly buggify: Buggify = (point) => {
    const left = this.#left.get(point) ?? 0;
    if (left === 0) return false;
    this.#left.set(point, left - 1);
    this.#taken.set(point, this.taken(point) + 1);
    return true;
  };

  /** Takes the unlikely branch at `point` the next `times` times. */
  choose(point: BuggifyPoint, times = Infinity): void {
    this.#left.set(point, times);
  }

  /** Disables all points. */
  stop(): void {
    this.#left.clear();
  }

  /** Returns how often the unlikely branch was taken at `point`. */
  taken(point: BuggifyPoint): number {
    return this.#taken.get(point) ?? 0;
  }
}
