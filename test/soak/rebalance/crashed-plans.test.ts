import { describe, expect, it } from 'vitest';
import { crashesOf } from '../../support/rebalance/crash-moments.js';
import { crashed, DECOMMISSION, JOIN } from '../../support/rebalance/crashed-plans.js';
import type { CrashedPlan } from '../../support/rebalance/planned-run.js';

/**
 * One crash in this many is tested, which takes a few minutes. Testing all of them (about 4,700)
 * takes ten times as long:
 * `KV_CRASH_EVERY=1 npx vitest run --project soak
 * test/soak/rebalance/crashed-plans.test.ts`.
 */
const EVERY = Number(process.env['KV_CRASH_EVERY'] ?? 11);

/**
 * Collects every failure instead of stopping at the first, to make a common cause easier to spot.
 */
async function problems(plan: CrashedPlan, victim: string): Promise<readonly string[]> {
  const found: string[] = [];
  for (const crash of await crashesOf(plan, victim, EVERY)) {
    const problem = await crashed(plan, crash);
    if (problem !== undefined) found.push(problem);
  }
  return found;
}

describe('a plan completes without data loss whenever', { timeout: 36_000_000 }, () => {
  it.each(['n1', 'n2', 'n3', 'n4'])('%s crashes while n4 joins', async (victim) => {
    expect(await problems(JOIN, victim)).toEqual([]);
  });

  it.each(['n1', 'n2', 'n3', 'n4'])('%s crashes while n2 leaves', async (victim) => {
    expect(await problems(DECOMMISSION, victim)).toEqual([]);
  });
});
