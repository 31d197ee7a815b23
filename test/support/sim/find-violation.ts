import { expect } from 'vitest';
import { DEFAULT_SETTINGS } from '../../../src/core/settings.js';
import type { ScheduledFault } from '../../../src/sim/faults/fault.js';
import { parseScenario } from '../../../src/sim/faults/scenario-file.js';
import type { Excuse } from '../../../src/sim/run/findings.js';
import type { SimReport } from '../../../src/sim/run/report.js';
import type { SimOptions } from '../../../src/sim/run/sim-options.js';
import type { RuleName } from '../../../src/sim/workload/history.js';
import { brokenRules, runSeed } from './run-seed.js';

/** Plants a bug in the code of this process, and returns a function that removes it. */
type Plant = () => () => void;

/** A planted bug, the simulation to run and the rule that it must violate. */
export interface Hunt extends Partial<Omit<SimOptions, 'seed'>> {
  readonly plant: Plant;
  readonly rule: RuleName;
  /** Only a run in which this excuse has applied counts. */
  readonly despite?: Excuse;
  /** The seeds to try, or a count starting at seed 1. More than three are rarely needed. */
  readonly seeds: number | readonly number[];
}

/** The run that detected a planted bug. */
interface Found extends Pick<SimReport, 'violations' | 'excused'> {
  readonly seed: number;
  /** All rules that the run violated. */
  readonly rules: readonly RuleName[];
}

/**
 * Seeds whose workload changes metadata constantly. Other seeds commit almost no entries in a
 * minute.
 */
export const BUSY_SEEDS: readonly number[] = [1, 57, 68, 71, 75, 80, 87, 12, 26, 36];

/**
 * Isolates two of three nodes in turn, so that replicas diverge and quorums consist of different
 * nodes.
 */
export const CUT_OFF: readonly ScheduledFault[] = [
  { atMs: 3_000, fault: cutOff(['n1'], ['n2', 'n3']) },
  { atMs: 13_000, fault: cutOff(['n2'], ['n1', 'n3']) },
];

function cutOff(...sides: readonly (readonly string[])[]): ScheduledFault['fault'] {
  return { kind: 'partition', sides, direction: 'both', forMs: 8_000 };
}

/** The nodes and faults of a scenario with these lines. */
export function scripted(...lines: readonly string[]): Pick<SimOptions, 'nodes' | 'faults'> {
  const { nodes, faults } = parseScenario(lines.join('\n'));
  return { nodes, faults };
}

/** Use the long default grace period unless the bug concerns tombstones. */
const DEFAULTS = { graceMs: DEFAULT_SETTINGS.graceMs } as const;

/** Plants a bug by replacing a method with the result of `make`, which receives the original. */
export function inMethod<T extends object, K extends keyof T>(
  prototype: T,
  name: K,
  make: (right: T[K]) => T[K],
): Plant {
  return () => {
    const right = prototype[name];
    prototype[name] = make(right);
    return () => {
      prototype[name] = right;
    };
  };
}

/** Plants two bugs together. The second hides the first from the node's own checks. */
export function both(first: Plant, second: Plant): Plant {
  return () => {
    const undo = [first(), second()];
    return () => {
      for (const one of undo) one();
    };
  };
}

/** Plants a bug that the mocked modules of a test file enable by name. */
export function named<Mistake extends string>(
  planted: { mistake: Mistake | undefined },
  mistake: Mistake,
): Plant {
  return () => {
    planted.mistake = mistake;
    return () => {
      planted.mistake = undefined;
    };
  };
}

/** Expects one of the seeds to violate the rule with the bug, and that seed to pass without it. */
export async function expectCaught(hunt: Hunt): Promise<Found> {
  const { plant, rule, despite, seeds, ...options } = hunt;
  const defaults = { ...DEFAULTS, ...options };
  const found = await findViolation({ ...DEFAULTS, ...hunt });
  if (found === undefined)
    expect.fail(`${rule} was not broken by any of the seeds ${seedsOf(seeds).join(', ')}`);
  expect(brokenRules(await runSeed(found.seed, defaults))).toEqual([]);
  return found;
}

async function findViolation(hunt: Hunt): Promise<Found | undefined> {
  const { plant, rule, despite, seeds, ...options } = hunt;
  const takeOut = plant();
  try {
    for (const seed of seedsOf(seeds)) {
      const { violations, excused } = await runSeed(seed, options);
      const rules = [...new Set(violations.map((one) => one.rule))];
      const counts = despite === undefined || excused[despite] !== undefined;
      if (counts && rules.includes(rule)) return { seed, rules, violations, excused };
    }
    return undefined;
  } finally {
    takeOut();
  }
}

function seedsOf(seeds: Hunt['seeds']): readonly number[] {
  return typeof seeds === 'number' ? Array.from({ length: seeds }, (_, i) => i + 1) : seeds;
}
