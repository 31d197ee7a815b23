import { BUDGET, UPKEEP, type Pace, type UpkeepPace } from './pace-limits.js';
import { Pacer, type PacerEnv } from './pacer.js';

/** `maxOwed` is the most that the work may owe after its next step. */
type Run = Readonly<Record<'sinceMs' | 'stepMs' | 'added' | 'owed' | 'maxOwed', number>>;

const { stopsYielding, slowsWrites, max, suspended } = UPKEEP.owed;

/**
 * Paces upkeep so that it keeps up with what causes it.
 *
 * From its first step until it has caught up, the work owes `UPKEEP.perRecord` records for each one
 * that writes add. What it owes enlarges its steps and its share, and at last slows those writes.
 * A backlog that is large but does not grow, as after a restart, gains only a limited share with age.
 */
export class UpkeepPacer extends Pacer {
  readonly #pace: UpkeepPace;
  #run: Run | undefined;

  constructor(env: PacerEnv, pace: UpkeepPace, overrides?: () => Pace) {
    super(env, () => {
      const unthrottled = this.owed > 0 && {
        bytesPerSecond: Infinity,
        ignoresClients: this.ignoresClients,
      };
      return { ...pace, ...unthrottled, ...overrides?.() };
    });
    this.#pace = pace;
  }

  /** The records by which the work has fallen behind the writes. */
  get owed(): number {
    return Math.floor(this.#current()?.owed ?? 0);
  }

  /** How long the work has been behind. */
  get behindMs(): number {
    const { stepMs = 0, sinceMs = 0 } = this.#current() ?? {};
    return stepMs - sinceMs;
  }

  get ignoresClients(): boolean {
    return this.owed >= stopsYielding;
  }

  /**
   * The urgency rises in two lines, which meet at `from`, where the writers begin to be slowed.
   *
   *     up to slowsWrites: from × min(1, owed / stopsYielding), or what the work has by age
   *     above it:          from + (1 - from) × (owed - slowsWrites) / (max - slowsWrites)
   *     by age:            aged.urgency × min(1, behindMs / aged.afterMs)
   */
  get urgency(): number {
    const { owed = 0 } = this.#current() ?? {};
    const { from } = BUDGET.slowWrites;
    const { aged, backlog } = this.#pace;
    if (backlog && owed > slowsWrites)
      return from + ((1 - from) * (owed - slowsWrites)) / (max - slowsWrites);
    const age = Math.min(1, this.behindMs / aged.afterMs);
    return Math.max(aged.urgency * age, from * Math.min(1, owed / stopsYielding));
  }

  /** Adds stepRecords × min(1, owed / stopsYielding) to the step. */
  override step(records: number): number {
    return (
      super.step(records) + Math.floor(UPKEEP.stepRecords * Math.min(1, this.owed / stopsYielding))
    );
  }

  /**
   * Call it after each step, with the records that the step has dealt with.
   *
   *     owed = owed + perRecord × records added since the last step - records, from 0 to max
   */
  advance(records: number): void {
    const stepMs = this.env.clock.monotonicMs();
    const added = this.#pace.added?.() ?? 0;
    const last = this.#current() ?? { sinceMs: stepMs, added, owed: 0, maxOwed: max };
    const sum = last.owed + UPKEEP.perRecord * (added - last.added) - records;
    const owed = Math.max(0, Math.min(last.maxOwed, sum));
    this.#set({ sinceMs: last.sinceMs, stepMs, added, owed, maxOwed: max });
  }

  /** Call it between two parts of the work. It caps what is owed, so that the wait slows no writer. */
  suspend(): void {
    const owed = Math.min(this.owed, suspended);
    this.#set(this.#run && { ...this.#run, owed, maxOwed: suspended });
  }

  /** Call it when nothing is left to do. */
  caughtUp(): void {
    this.#set(undefined);
  }

  #set(run: Run | undefined): void {
    this.#run = run;
    const { work, backlog } = this.#pace;
    const untilMs = (run?.stepMs ?? 0) + UPKEEP.stoppedMs;
    this.env.background?.setBacklogUrgency(work, this, untilMs);
    if (backlog === undefined) return;
    const pressure = run && { urgency: this.urgency, sinceMs: run.sinceMs, untilMs };
    this.env.background?.writes.setPressure(backlog, pressure);
  }

  /** Work that has stopped, such as after a failure, must not slow the writers for nothing. */
  #current(): Run | undefined {
    const idleMs = this.env.clock.monotonicMs() - (this.#run?.stepMs ?? -Infinity);
    return idleMs < UPKEEP.stoppedMs ? this.#run : undefined;
  }
}
