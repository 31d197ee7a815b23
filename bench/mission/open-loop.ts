import { Deferred } from '../../src/stdx/deferred.js';
import { Figures, StallMeter } from './figures.js';

/** Maximum concurrent operations. This many 10 KB writes fit in the writer's queue. */
const IN_FLIGHT = 2_048;

/** Runs one operation and calls back when it is durable or rejected. */
type Operation = (done: () => void) => void;

/** Results for the operations scheduled in one interval, regardless of when they completed. */
interface Stretch {
  readonly figures: Figures;
  readonly beganMs: number;
  due: number;
  answered: number;
  closed: Deferred<void> | undefined;
}

interface LoopParts {
  readonly operation: Operation;
  /** No operations are scheduled from this time on. */
  readonly endMs: number;
}

/**
 * An open-loop load generator that schedules operations at a steady rate without waiting for
 * replies. Latency is measured from the scheduled start, so a stall counts against every operation
 * due during it. Operations beyond the concurrency limit start late.
 */
export class OpenLoop {
  readonly #parts: LoopParts;
  readonly #stalls: StallMeter;
  #rate = 0;
  #nextMs = 0;
  #underWay = 0;
  #stretch: Stretch = stretchAt(0);
  #stopped = false;

  constructor(parts: LoopParts) {
    this.#parts = parts;
    this.#stalls = new StallMeter((ms) => this.#stretch.figures.stalled(ms));
  }

  /** How far the next operation is behind schedule. */
  lagMs(): number {
    return Math.max(0, performance.now() - this.#nextMs);
  }

  /** Changes the rate and abandons overdue operations that have not started. */
  setRate(perSecond: number): void {
    this.giveUp();
    this.#rate = perSecond;
  }

  /**
   * Abandons overdue operations that have not started. They count as completing now, which
   * understates their latency.
   */
  giveUp(): void {
    const nowMs = performance.now();
    if (this.#rate === 0) this.#nextMs = nowMs;
    for (; this.#nextMs < Math.min(nowMs, this.#parts.endMs); this.#nextMs += 1000 / this.#rate) {
      this.#stretch.figures.latencies.record(nowMs - this.#nextMs);
    }
  }

  /** Closes the current interval and starts a new one. */
  begin(): Stretch {
    const ended = this.#stretch;
    ended.closed ??= new Deferred();
    if (ended.answered === ended.due) ended.closed.resolve();
    this.#stretch = stretchAt(performance.now());
    return this.#stretch;
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Starts operations on schedule until the loop is stopped. */
  async run(): Promise<void> {
    while (!this.#stopped) {
      const lastMs = Math.min(performance.now(), this.#parts.endMs);
      while (this.#nextMs < lastMs && this.#underWay < IN_FLIGHT) this.#issue();
      const waitMs = this.#nextMs - performance.now();
      await new Promise((resolve) => setTimeout(resolve, Math.max(1, waitMs)));
    }
  }

  #issue(): void {
    const [dueMs, stretch] = [this.#nextMs, this.#stretch];
    this.#nextMs += 1000 / this.#rate;
    this.#stalls.due(dueMs);
    this.#underWay += 1;
    stretch.due += 1;
    this.#parts.operation(() => {
      const nowMs = performance.now();
      this.#underWay -= 1;
      this.#stalls.acknowledged(nowMs);
      stretch.figures.latencies.record(nowMs - dueMs);
      stretch.answered += 1;
      if (stretch.answered === stretch.due) stretch.closed?.resolve();
    });
  }
}

function stretchAt(beganMs: number): Stretch {
  return { figures: new Figures(), beganMs, due: 0, answered: 0, closed: undefined };
}
