/**
 * The result of one window at one rate. `behind` means that operations started far behind schedule.
 */
interface WindowShown {
  readonly p99Ms: number;
  readonly behind: boolean;
}

export const GOAL_P99_MS = 10;
const FIRST_RATE = 100;
export const LEAST_RATE = 10;
const RAISE = 1.5;
const BACK_OFF = 0.9;
/**
 * Bisection stops when the lowest failing rate is within this factor of the highest passing rate.
 */
const CLOSE = 1.05;
/**
 * Consecutive failed windows needed to reject a rate. A single failure may be caused by other load
 * on the machine.
 */
const FAILURES = 2;

/**
 * Searches for the highest rate whose p99 stays under the goal. Raises the rate until it fails,
 * bisects, then holds the highest passing rate. Backs off if that rate fails later.
 */
export class RateSearch {
  #rate: number;
  #good = 0;
  #bad = Infinity;
  #failures = 0;
  #holding = false;

  constructor(firstRate = FIRST_RATE) {
    this.#rate = firstRate;
  }

  get rate(): number {
    return this.#rate;
  }

  /** Whether the search has settled on the current rate. */
  get holding(): boolean {
    return this.#holding;
  }

  /** The highest passing rate, if any. */
  get found(): number | undefined {
    return this.#good === 0 ? undefined : this.#good;
  }

  /** Records a window at the current rate and returns whether it met the goal. */
  evaluate({ p99Ms, behind }: WindowShown): boolean {
    if (!behind && p99Ms < GOAL_P99_MS) {
      this.#failures = 0;
      if (!this.#holding) this.#passed();
      return true;
    }
    this.#failures += 1;
    if (this.#failures === FAILURES) this.#failed();
    return false;
  }

  #passed(): void {
    this.#good = this.#rate;
    if (this.#bad === Infinity) this.#rate *= RAISE;
    else this.#narrow();
  }

  #failed(): void {
    this.#failures = 0;
    // Until a rate has passed, the nodes may still be cold, so a failure sets no upper bound.
    if (this.#good === 0) {
      this.#rate = Math.max(LEAST_RATE, this.#rate / 2);
      return;
    }
    this.#bad = this.#rate;
    if (this.#holding) {
      this.#good = Math.max(LEAST_RATE, this.#rate * BACK_OFF);
      this.#rate = this.#good;
      return;
    }
    this.#narrow();
  }

  #narrow(): void {
    this.#holding = this.#bad / this.#good <= CLOSE;
    this.#rate = this.#holding ? this.#good : (this.#good + this.#bad) / 2;
  }
}
