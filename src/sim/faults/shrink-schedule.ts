import { hasDuration, lastEndOf, machinesOf } from './fault-parts.js';
import type { Fault, ScheduledFault } from './fault.js';
import { formatScenario } from './format-scenario.js';
import { DC_NODES_MIN, durationOf, type Scenario } from './scenario.js';

/** The result of minimising a failing scenario. */
export interface Minimized {
  /** The smallest scenario found that still fails. */
  readonly scenario: Scenario;
  /** Number of candidates run. */
  readonly tried: number;
}

/**
 * Whether a scenario still reproduces the original failure. A different failure should not count.
 */
export type StillFails = (candidate: Scenario) => Promise<boolean>;

/** Three replicas need three nodes. */
const MIN_NODES = 3;
/** A shorter fault would have no effect. */
const MIN_FAULT_MS = 100;
/** Earliest fault time, as in a random schedule. */
const FIRST_FAULT_MS = 10_000;
/** Target gap between faults when the schedule is compressed. */
const APART_MS = 1_000;
const HUNDREDTH_MINUTE_MS = 600;
/** The shortest run that `kv sim run` accepts. */
const MIN_RUN_MS = 6_000;

/**
 * Shrinks a failing scenario, calling `stillFails` at most `budget` times.
 *
 * Tries fewer faults, a shorter run, fewer clients and nodes, and shorter faults, and repeats until
 * nothing helps. If the budget suffices and the failure depends only on the scenario, no single
 * fault can be removed from the result.
 *
 * Follows "Simplifying and Isolating Failure-Inducing Input" (Zeller and Hildebrandt, 2002), with
 * complements only.
 */
export async function minimize(
  start: Scenario,
  stillFails: StillFails,
  budget: number,
): Promise<Minimized> {
  const shrinker = new Shrinker(start, stillFails, budget);
  await shrinker.run();
  return { scenario: shrinker.best(), tried: shrinker.tried() };
}

class Shrinker {
  readonly #stillFails: StillFails;
  readonly #budget: number;
  /**
   * Formatted candidates already tried, because different reductions can produce the same scenario.
   */
  readonly #seen = new Set<string>();
  #best: Scenario;
  #tried = 0;

  constructor(start: Scenario, stillFails: StillFails, budget: number) {
    this.#best = start;
    this.#stillFails = stillFails;
    this.#budget = budget;
    this.#seen.add(formatScenario(start));
  }

  best(): Scenario {
    return this.#best;
  }

  tried(): number {
    return this.#tried;
  }

  async run(): Promise<void> {
    let before: Scenario;
    do {
      before = this.#best;
      await this.#fewerFaults();
      await this.#lessTime();
      await this.#fewer('clients');
      await this.#fewer('nodes');
      await this.#shorterFaults();
    } while (this.#best !== before);
  }

  /**
   * Keeps the candidate if it still fails. Returns false if it passes, was already tried or exceeds
   * the budget.
   */
  async #take(change: Partial<Scenario>): Promise<boolean> {
    const candidate = { ...this.#best, ...change };
    const text = formatScenario(candidate);
    if (this.#seen.has(text) || this.#tried >= this.#budget) return false;
    this.#seen.add(text);
    this.#tried += 1;
    if (!(await this.#stillFails(candidate))) return false;
    this.#best = candidate;
    return true;
  }

  /** Tries removing all faults, then halves, quarters and so on, down to single faults. */
  async #fewerFaults(): Promise<void> {
    for (let size = faultUnits(this.#best.faults).length; size > 1; size = Math.ceil(size / 2))
      await this.#withoutParts(size);
    await this.#withoutParts(1);
  }

  /**
   * Tries removing chunks of `size` faults, last first, because a fault after the failure cannot
   * have caused it.
   */
  async #withoutParts(size: number): Promise<void> {
    const { faults } = this.#best;
    let units = faultUnits(faults);
    for (let end = units.length; end > 0; end -= size) {
      const fewer = [...units.slice(0, Math.max(0, end - size)), ...units.slice(end)];
      const kept = new Set(fewer.flat());
      if (!(await this.#take({ faults: faults.filter((_fault, i) => kept.has(i)) }))) continue;
      units = fewer;
    }
  }

  /**
   * Moves faults earlier and closer together, then ends the run as soon after the last fault as
   * possible.
   */
  async #lessTime(): Promise<void> {
    for (const i of this.#best.faults.keys()) {
      const { faults } = this.#best;
      const earliestMs = i === 0 ? FIRST_FAULT_MS : (faults[i - 1]?.atMs ?? 0) + APART_MS;
      const earlierMs = (faults[i]?.atMs ?? 0) - earliestMs;
      if (earlierMs <= 0) continue;
      await this.#take({
        faults: faults.map(({ atMs, fault }, j) => ({
          atMs: j < i ? atMs : atMs - earlierMs,
          fault,
        })),
        // An earlier fault may outlast the moved ones.
        minutes: Math.max(
          minutesOf(durationOf(this.#best) - earlierMs),
          minutesOf(lastEndOf(faults.slice(0, i))),
        ),
      });
    }
    for (const divisor of [1, 2, 4, 8]) {
      const endMs = Math.max(lastEndOf(this.#best.faults), MIN_RUN_MS);
      const spareMs = durationOf(this.#best) - endMs;
      const shorterMs = durationOf(this.#best) - spareMs / divisor;
      if (spareMs > 0 && (await this.#take({ minutes: minutesOf(shorterMs) }))) return;
    }
  }

  /** Reduces the number of nodes or clients, keeping every machine that a fault names. */
  async #fewer(sort: 'nodes' | 'clients'): Promise<void> {
    const letter = sort === 'nodes' ? 'n' : 'c';
    const min = Math.max(
      sort === 'nodes' ? Math.max(MIN_NODES, DC_NODES_MIN * (this.#best.dcs ?? 1)) : 1,
      ...this.#best.faults.map(({ fault }) => highestOf(fault, letter)),
    );
    for (;;) {
      const count = this.#best[sort];
      if (count <= min) return;
      const taken =
        (await this.#take({ [sort]: min })) ||
        (await this.#take({ [sort]: Math.floor((min + count) / 2) })) ||
        (await this.#take({ [sort]: count - 1 }));
      if (!taken) return;
    }
  }

  /** Halves each fault's duration for as long as the scenario still fails. */
  async #shorterFaults(): Promise<void> {
    for (const i of this.#best.faults.keys())
      for (let halves = true; halves;)
        halves = await this.#take({ faults: withHalf(this.#best.faults, i) });
  }
}

/** Halves one fault's duration, unless it has none or is already very short. */
function withHalf(faults: readonly ScheduledFault[], place: number): readonly ScheduledFault[] {
  return faults.map((scheduled, i) => {
    const { atMs, fault } = scheduled;
    if (i !== place || !hasDuration(fault) || fault.forMs < 2 * MIN_FAULT_MS) return scheduled;
    return { atMs, fault: { ...fault, forMs: Math.floor(fault.forMs / 2) } };
  });
}

/** The highest node or client number in a fault, or 0 if there is none. */
function highestOf(fault: Fault, letter: string): number {
  const named = machinesOf(fault).filter((name) => name.startsWith(letter));
  return Math.max(0, ...named.map((name) => Number(name.slice(1))));
}

/** Converts to minutes, rounding up to two decimals. */
function minutesOf(ms: number): number {
  return Math.ceil(ms / HUNDREDTH_MINUTE_MS) / 100;
}

/**
 * Groups fault indexes into units that must be removed together. A clock step pairs with its
 * reversal, and a drift with its end. Removing only the second would leave the clock wrong and test
 * something else.
 */
export function faultUnits(faults: readonly ScheduledFault[]): readonly (readonly number[])[] {
  const units: number[][] = [];
  const taken = new Set<number>();
  for (const [i, { fault }] of faults.entries()) {
    if (taken.has(i)) continue;
    const unit = [i];
    const undoing = faults.findIndex(
      (later, j) => j > i && !taken.has(j) && undoes(later.fault, fault),
    );
    if (undoing >= 0) unit.push(undoing);
    for (const place of unit) taken.add(place);
    units.push(unit);
  }
  return units;
}

function undoes(later: Fault, fault: Fault): boolean {
  if (fault.kind === 'clock-jump')
    return (
      later.kind === 'clock-jump' && later.machine === fault.machine && later.byMs === -fault.byMs
    );
  return (
    fault.kind === 'clock-drift' &&
    fault.partsPerMillion !== 0 &&
    later.kind === 'clock-drift' &&
    later.machine === fault.machine &&
    later.partsPerMillion === 0
  );
}
