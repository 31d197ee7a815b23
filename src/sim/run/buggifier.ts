import { BUGGIFY_POINTS, type Buggify, type BuggifyPoint } from '../../env/buggify.js';
import type { Random } from '../../env/random.js';

/** A run enables about half of the points, so that rare branches also combine with normal ones. */
const ON_SHARE = 0.5;
const CHANCE_MAX = 0.2;

/** Chooses which buggify points a run enables, and the probability of each. */
export class Buggifier {
  readonly #random: Random;
  readonly #chances = new Map<BuggifyPoint, number>();
  readonly #taken = new Map<BuggifyPoint, number>();

  /** The points of transactions are chosen by their own stream, so they shift no run without any. */
  constructor(random: Random, ofTransactions: Random) {
    this.#random = random;
    // Object keys keep their source order, so the draws are deterministic.
    for (const point of Object.keys(BUGGIFY_POINTS) as BuggifyPoint[]) {
      const stream = point.startsWith('transaction.') ? ofTransactions : random;
      const on = stream.nextFloat() < ON_SHARE;
      const chance = stream.nextFloat() * CHANCE_MAX;
      if (on) this.#chances.set(point, chance);
    }
  }

  readonly decide: Buggify = (point) => {
    const chance = this.#chances.get(point);
    if (chance === undefined || this.#random.nextFloat() >= chance) return false;
    this.#taken.set(point, (this.#taken.get(point) ?? 0) + 1);
    return true;
  };

  /** Whether a point is on that can hold up a transaction for 100 ms. */
  delaysTransactions(): boolean {
    const delays = (point: BuggifyPoint) =>
      point === 'store.delayed-flush' || point.startsWith('transaction.');
    return this.#chances.keys().some(delays);
  }

  /** How often each point fired. */
  taken(): ReadonlyMap<BuggifyPoint, number> {
    return this.#taken;
  }
}
