import { expect, it } from 'vitest';
import { TaskGroup } from '../../../../src/env/task-group.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { paceCompiler } from '../../../../src/node/admission/compiler-pace.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';

const CROWDED = {
  perSecond: 200,
  busy: 0.2,
  waiting: 0.05,
  untilMs: Infinity,
};

/** Returns the share of the time in which the compiler takes jobs, after 20 s of a load. */
async function openShare(change: Partial<typeof CROWDED>): Promise<number> {
  const { perSecond, busy, waiting, untilMs } = { ...CROWDED, ...change };
  const scheduler = new Scheduler(eachTurn);
  const clock = new SimProcess('n1', scheduler);
  let [heldMs, sinceMs] = [0, 0];
  paceCompiler({
    clock,
    tasks: new TaskGroup(clock),
    facts: { loopBusyMs: () => busy * scheduler.nowMs() },
    probe: { thread: () => ({ cpuMs: 0, waitMs: waiting * Math.min(untilMs, scheduler.nowMs()) }) },
    served: () => (perSecond * scheduler.nowMs()) / 1000,
    allow: (isAllowed) => {
      if (isAllowed) heldMs += scheduler.nowMs() - sinceMs;
      else sinceMs = scheduler.nowMs();
    },
  });
  await scheduler.advance(20_500);
  heldMs = 0;
  await scheduler.advance(10_000);
  return 1 - heldMs / 10_000;
}

it('the compiler yields to clients on scarce cores, but never starves', async () => {
  expect(await openShare({})).toBeCloseTo(0.01, 3);
});

it('the compiler gets more as the node runs out of spare time', async () => {
  expect(await openShare({ busy: 0.7 })).toBeGreaterThan(0.2);
});

it('waiting for a core is no load', async () => {
  expect(await openShare({ busy: 0.7, waiting: 0.6 })).toBeCloseTo(0.01, 3);
});

it.for([
  ['without clients', { perSecond: 1 }],
  ['with free cores', { waiting: 0.001 }],
  ['once cores are free again', { untilMs: 5_000 }],
  ['at a high rate, although the node also waits for its peers', { perSecond: 3_000, busy: 0.6 }],
  ['on a saturated node', { busy: 0.9 }],
] as const)('the compiler is not held %s', async ([, change]) => {
  expect(await openShare(change)).toBe(1);
});
