import { describe, expect, it } from 'vitest';
import { crashesOf } from '../../support/rebalance/crash-moments.js';
import { crashed, DECOMMISSION, JOIN } from '../../support/rebalance/crashed-plans.js';
import type { CrashedPlan } from '../../support/rebalance/planned-run.js';

/** One crash in this many is tested. `test/soak/rebalance/` tests more, or all of them. */
const EVERY = 101;

async function some(plan: CrashedPlan, victim: string): Promise<void> {
  for (const crash of await crashesOf(plan, victim, EVERY))
    expect(await crashed(plan, crash)).toBeUndefined();
}

describe('a plan completes without data loss when', () => {
  it.each(['n1', 'n4'])('%s crashes while a node joins', async (victim) => {
    await some(JOIN, victim);
  });

  it.each(['n1', 'n2'])('%s crashes while a node leaves', async (victim) => {
    await some(DECOMMISSION, victim);
  });
});
