import { expect, it } from 'vitest';
import { eachTurn } from '../../../../src/node/io/turn.js';
import { SCAN_LIMITS } from '../../../../src/node/scan/scan-limits.js';
import { SlotChecks } from '../../../../src/node/scan/slot-checks.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';

it('the check of a huge slot continues over several pages instead of timing out', async () => {
  const scheduler = new Scheduler(eachTurn);
  const clock = new SimProcess('n1', scheduler);
  const checks = new SlotChecks(clock, {
    checkSlot: () =>
      new Promise((resolve) => clock.after(2.5 * SCAN_LIMITS.checkMs, () => resolve('intact'))),
  });
  const pending = { slot: 7, isCorrupt: false };
  for (const doubt of [pending, pending, undefined])
    expect(await scheduler.settle(checks.firstInDoubt(1, [7]), 60_000)).toEqual(doubt);
});
