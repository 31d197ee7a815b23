import { MOVE_MS } from '../cluster/changing-cluster.js';
import { PlannedRun, type CrashedPlan } from './planned-run.js';

export const JOIN: CrashedPlan = {
  ...{ name: 'n4 joins', nodes: 3, joiner: 'n4', change: { action: 'commit' } },
  members: ['n1 normal', 'n2 normal', 'n3 normal', 'n4 normal'],
};

export const DECOMMISSION: CrashedPlan = {
  ...{ name: 'n2 leaves', nodes: 4, change: { action: 'leave', node: 'n2' } },
  members: ['n1 normal', 'n2 removed', 'n3 normal', 'n4 normal'],
};

export const INTO_ZONES: CrashedPlan = {
  ...{ name: 'five nodes move into three racks', nodes: 5 },
  change: { action: 'set-racks', racks: { n1: 'a', n2: 'b', n3: 'c', n4: 'a', n5: 'b' } },
  members: ['n1 normal', 'n2 normal', 'n3 normal', 'n4 normal', 'n5 normal'],
};

/** A crash of one node and its downtime. */
export interface Crash {
  readonly victim: string;
  /** The number of simulation events between submitting the change and the crash. */
  readonly event: number;
  /** Whether the in-flight batch reached the disk. */
  readonly left: 'lost' | 'kept';
  readonly awayMs: number;
}

/** Downtimes shorter and longer than the failure detection time. */
export const AWAY_MS = [1_000, 10_000];

/**
 * Runs a plan with one crash. Returns the problem, or undefined if the plan completed without data
 * loss.
 */
export async function crashed(plan: CrashedPlan, crash: Crash): Promise<string | undefined> {
  const { victim, event, left, awayMs } = crash;
  const run = await PlannedRun.of(plan, victim);
  const text = `${victim} crashes after event ${event}, ${left}, for ${awayMs} ms, while ${plan.name}`;
  try {
    run.begin();
    await run.cluster.until(() => run.events() === event, MOVE_MS);
    run.cluster.kill(victim, left);
    await run.pass(awayMs);
    await run.restart();
    const problem = await run.problem();
    return problem === undefined ? undefined : `${text}: ${problem}`;
  } catch (cause) {
    throw new Error(text, { cause });
  }
}
