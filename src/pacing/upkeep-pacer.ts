import { BUDGET, UPKEEP, type Pace, type UpkeepPace } from '../core/pace-limits.js';
import { Pacer, type PacerEnv } from './pacer.js';

/** A step has dealt with `records`. By then, writes had added `added` records since startup. */
type Sample = Readonly<Record<'stepMs' | 'added' | 'records', number>>;

/** How far upkeep is behind, from its first step until it has caught up. */
interface Lag extends Omit<Sample, 'records'> {
  /** The time of the first step. `stepMs` and `added` are those of the latest. */
  readonly sinceMs: number;
  readonly owed: number;
  /** The most that the work may owe after its next step. */
  readonly maxOwed: number;
}

const { stopsYielding, slowsWrites, max, suspended } = UPKEEP.owed;

/** owed = owed + perRecord × records added since the last step - records, from 0 to maxOwed */
function nextLag(lag: Lag | undefined, { stepMs, added, records }: Sample): Lag {
  if (lag === undefined) return { sinceMs: stepMs, stepMs, added, owed: 0, maxOwed: max };
  const sum = lag.owed + UPKEEP.perRecord * (added - lag.added) - records;
  const owed = Math.max(0, Math.min(lag.maxOwed, sum));
  return { sinceMs: lag.sinceMs, stepMs, added, owed, maxOwed: max };
}

/**
 * The urgency rises in two lines, which meet at `from`, where the writers begin to be slowed.
 *
 *     up to slowsWrites: from × min(1, owed / stopsYielding), or what the work has by age
 *     above it:          from + (1 - from) × (owed - slowsWrites) / (max - slowsWrites)
 *     by age:            aged.urgency × min(1, time behind / aged.afterMs)
 */
function urgencyOf({ owed, sinceMs, stepMs }: Lag, { aged, backlog }: UpkeepPace): number {
  const { from } = BUDGET.slowWrites;
  if (backlog && owed > slowsWrites)
    return from + ((1 - from) * (owed - slowsWrites)) / (max - slowsWrites);
  const age = Math.min(1, (stepMs - sinceMs) / aged.afterMs);
  return Math.max(aged.urgency * age, from * Math.min(1, owed / stopsYielding));
}

/**
 * Paces upkeep so that it keeps up with what causes it.
 *
 * From its first step until it has caught up, the work owes `UPKEEP.perRecord` records for each one
 * that writes add. What it owes enlarges its steps and its share, and at last slows those writes.
 * A backlog that is large but does not grow, as after a restart, gains only a limited share with age.
 */
export class UpkeepPacer extends Pacer {
  readonly #pace: UpkeepPace;
  #lag: Lag | undefined;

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

  get urgency(): number {
    const lag = this.#current();
    return lag ? urgencyOf(lag, this.#pace) : 0;
  }

  /** Adds stepRecords × min(1, owed / stopsYielding) to the step. */
  override step(records: number): number {
    return (
      super.step(records) + Math.floor(UPKEEP.stepRecords * Math.min(1, this.owed / stopsYielding))
    );
  }

  /** Call it after each step, with the records that the step has dealt with. */
  advance(records: number): void {
    const stepMs = this.env.clock.monotonicMs();
    this.#set(nextLag(this.#current(), { stepMs, added: this.#pace.added?.() ?? 0, records }));
  }

  /** Call it between two parts of the work. It caps what is owed, so that the wait slows no writer. */
  suspend(): void {
    const owed = Math.min(this.owed, suspended);
    this.#set(this.#lag && { ...this.#lag, owed, maxOwed: suspended });
  }

  /** Call it when nothing is left to do. */
  caughtUp(): void {
    this.#set(undefined);
  }

  #set(lag: Lag | undefined): void {
    this.#lag = lag;
    const { work, backlog } = this.#pace;
    const untilMs = (lag?.stepMs ?? 0) + UPKEEP.stoppedMs;
    this.env.background?.setBacklogUrgency(work, this, untilMs);
    if (backlog === undefined) return;
    const pressure = lag && { urgency: this.urgency, sinceMs: lag.sinceMs, untilMs };
    this.env.background?.writes.setPressure(backlog, pressure);
  }

  /** Work that has stopped, such as after a failure, must not slow the writers for nothing. */
  #current(): Lag | undefined {
    const idleMs = this.env.clock.monotonicMs() - (this.#lag?.stepMs ?? -Infinity);
    return idleMs < UPKEEP.stoppedMs ? this.#lag : undefined;
  }
}
