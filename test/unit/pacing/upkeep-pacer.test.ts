import { expect, it } from 'vitest';
import { BUDGET, PACE, UPKEEP, type UpkeepPace } from '../../../src/core/pace-limits.js';
import { pause } from '../../../src/env/pause.js';
import { eachTurn } from '../../../src/host/turn.js';
import { LatencyMeter } from '../../../src/measures/latency-meter.js';
import { UpkeepPacer } from '../../../src/pacing/upkeep-pacer.js';
import { WorkScheduler } from '../../../src/pacing/work-scheduler.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';

interface Load {
  readonly perSecond: number;
  readonly stepMs: number;
  readonly pace?: UpkeepPace;
}

/** Works on a backlog of a million records for two minutes, while writers add to it. */
async function workBeside({ perSecond, stepMs, pace = PACE.purge }: Load) {
  const time = new Scheduler(eachTurn);
  const clock = new SimProcess('n1', time);
  const background = new WorkScheduler({
    clock,
    meter: new LatencyMeter(clock),
    facts: { loopBusyMs: () => time.nowMs() },
    budget: () => ({ share: 0.02, leastFactor: 1, clientShare: 0.5 }),
  });
  const count = { added: 0, done: 0, refused: 0 };
  const pacer = new UpkeepPacer({ clock, background }, { added: () => count.added, ...pace });
  const stop = new AbortController();
  const working = (async () => {
    while (!stop.signal.aborted)
      await pacer.work(stop.signal, async () => {
        const records = pacer.step(256);
        await pause(clock, stepMs);
        count.done += records;
        pacer.advance(records);
        return { sizeBytes: records * 100_000 };
      });
  })();
  let growthAtHalf = 0;
  for (let tick = 1; tick <= 1_200; tick++) {
    const backlogs = background.writes.backlogsOf({ tombstone: true });
    for (let i = 0; i < perSecond / 10; i++)
      count[background.writes.admit(backlogs, 1_000) === undefined ? 'refused' : 'added'] += 1;
    await time.advance(100);
    if (tick === 600) growthAtHalf = count.added - count.done;
  }
  stop.abort();
  await time.settle(working, 60_000);
  return { time, pacer, lateGrowth: count.added - count.done - growthAtHalf, ...count };
}

it('work with a small share outruns the writers, and slows none', async () => {
  const { lateGrowth, refused } = await workBeside({ perSecond: 2_000, stepMs: 100 });
  expect(lateGrowth).toBeLessThan(0);
  expect(refused).toBe(0);
});

it('work that cannot keep up slows the writers, until it stops', async () => {
  const { time, pacer, lateGrowth, refused } = await workBeside({ perSecond: 5_000, stepMs: 500 });
  expect(lateGrowth).toBeLessThan(0);
  expect(refused).toBeGreaterThan(0);
  expect(pacer.urgency).toBeGreaterThan(BUDGET.slowWrites.from);
  await time.advance(UPKEEP.stoppedMs);
  expect(pacer.urgency).toBe(0);
});

it('hints never slow the writers, because one slow replica would then slow every quorum', async () => {
  expect((await workBeside({ perSecond: 5_000, stepMs: 500, pace: PACE.hints })).refused).toBe(0);
});

it('a backlog that no writer feeds keeps its small steps, and gains a limited share', async () => {
  const { pacer } = await workBeside({ perSecond: 0, stepMs: 100, pace: PACE.expiry });
  expect(pacer.step(16)).toBe(16);
  expect(pacer.urgency).toBe(PACE.expiry.aged.urgency);
});
