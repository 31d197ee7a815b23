import { BUDGET, type Pace } from '../core/pace-limits.js';
import { UPKEEP, type UpkeepPace } from '../core/upkeep-limits.js';
import { Pacer, type PacerEnv } from './pacer.js';

interface Sources {
  /** Counts the records that writes have added to the backlog since startup. */
  readonly added?: (() => number) | undefined;
  /** Overrides parts of the pace. */
  readonly overrides?: () => Pace;
}

interface Run {
  readonly sinceMs: number;
  readonly stepMs: number;
  readonly added: number;
  readonly owed: number;
  /** The most that the work may owe after its next step. */
  readonly maxOwed?: number;
}

/**
 * Paces upkeep so that it keeps up with what causes it.
 *
 * From its first step until it has caught up, the work owes `UPKEEP.perRecord` records for each one
 * that writes add. What it owes enlarges its steps and its share, and at last slows the writers. A
 * backlog that is large but does not grow, as after a restart, gains only a limited share with age.
 */
export class UpkeepPacer extends Pacer {
  readonly #env: PacerEnv;
  readonly #pace: UpkeepPace;
  readonly #sources: Sources;
  #run: Run | undefined;

  constructor(env: PacerEnv, pace: UpkeepPace, sources: Sources = {}) {
    super(env, () => this.#currentPace());
    this.#env = env;
    this.#pace = pace;
    this.#sources = sources;
    env.background?.backlogs.add({ work: pace.work, urgency: () => this.urgency });
  }

  /** The records by which the work has fallen behind the writes. */
  get owed(): number {
    return Math.floor(this.#current()?.owed ?? 0);
  }

  get isPressed(): boolean {
    return this.owed >= UPKEEP.owed.pressed;
  }

  get urgency(): number {
    const run = this.#current();
    if (run === undefined) return 0;
    const { pressed, slows, max } = UPKEEP.owed;
    const { from } = BUDGET.slowWrites;
    const { aged, slowsWriters } = this.#pace;
    if (slowsWriters === true && run.owed > slows)
      return from + ((1 - from) * (run.owed - slows)) / (max - slows);
    const age = Math.min(1, (run.stepMs - run.sinceMs) / aged.afterMs);
    return Math.max(aged.urgency * age, from * Math.min(1, run.owed / pressed));
  }

  override step(records: number): number {
    const { pressed } = UPKEEP.owed;
    return super.step(records) + Math.floor(UPKEEP.stepRecords * Math.min(1, this.owed / pressed));
  }

  /** Call it after each step, with the records that the step has dealt with. */
  advance(records: number): void {
    const [stepMs, added] = [this.#env.clock.monotonicMs(), this.#sources.added?.() ?? 0];
    const last = this.#current() ?? { sinceMs: stepMs, stepMs, added, owed: 0 };
    const sum = last.owed + UPKEEP.perRecord * (added - last.added) - records;
    const owed = Math.max(0, Math.min(last.maxOwed ?? UPKEEP.owed.max, sum));
    this.#run = { sinceMs: last.sinceMs, stepMs, added, owed };
  }

  /** Call it between two parts of the work. It caps the debt, so that the wait slows no writer. */
  suspend(): void {
    const maxOwed = UPKEEP.owed.suspended;
    this.#run &&= { ...this.#run, owed: Math.min(this.owed, maxOwed), maxOwed };
  }

  /** Call it when nothing is left to do. */
  caughtUp(): void {
    this.#run = undefined;
  }

  /** Work that has stopped, such as after a failure, must not slow the writers for nothing. */
  #current(): Run | undefined {
    const idleMs = this.#env.clock.monotonicMs() - (this.#run?.stepMs ?? -Infinity);
    return idleMs < UPKEEP.stoppedMs ? this.#run : undefined;
  }

  #currentPace(): Pace {
    const lifted = this.owed > 0 && { bytesPerSecond: Infinity, ignoresClients: this.isPressed };
    return { ...this.#pace, ...lifted, ...this.#sources.overrides?.() };
  }
}
