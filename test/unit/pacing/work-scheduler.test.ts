import { expect, it } from 'vitest';
import { BUDGET, WORK } from '../../../src/core/pace-limits.js';
import type { TurnRequest } from '../../../src/env/background.js';
import { pause } from '../../../src/env/pause.js';
import { eachTurn } from '../../../src/host/turn.js';
import { AT, LatencyMeter } from '../../../src/measures/latency-meter.js';
import { inTurn, WorkScheduler } from '../../../src/pacing/work-scheduler.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';

function start(share: number | undefined) {
  const time = new Scheduler(eachTurn);
  const node = { share, busyMs: 0, onCore: 1, isPaused: false };
  const clock = new SimProcess('n1', time);
  const meter = new LatencyMeter(clock);
  const background = new WorkScheduler({
    clock,
    meter,
    facts: { loopBusyMs: () => node.busyMs },
    budget: () =>
      node.share === undefined
        ? undefined
        : { ...node, share: node.share, leastFactor: 1, clientShare: 0 },
  });
  const step = (request: TurnRequest, ms: number) =>
    inTurn(background, request, async () => (node.busyMs += ms));
  return { time, node, clock, meter, background, step };
}

/** Returns the share of the time that each endless piece of work gets. */
async function sharesOf(share: number, requests: readonly TurnRequest[]): Promise<number[]> {
  const { time, step } = start(share);
  const loops = requests.map(async (request) => {
    let turns = 0;
    for (; time.nowMs() < 8_000; turns++) await step(request, 4 - BUDGET.overheadMs);
    return turns / 2_000;
  });
  return await time.settle(Promise.all(loops), 20_000);
}

const near = (...shares: number[]): unknown[] =>
  shares.map((share): unknown => expect.closeTo(share, 2));

it('classes divide one budget by their weights, however many callers each has', async () => {
  expect(await sharesOf(0.2, [{ work: 'repair' }])).toEqual(near(0.2));
  const requests = [{ work: 'streaming' }, { work: 'repair' }, { work: 'repair' }] as const;
  expect(await sharesOf(0.3, requests)).toEqual(near(0.2, 0.05, 0.05));
});

it('without a budget, each class keeps its least share, which grows with its urgency', async () => {
  const requests = [{ work: 'scrub' }, { work: 'compaction', urgency: 0.5 }] as const;
  expect(await sharesOf(0, requests)).toEqual(near(WORK.scrub.least, BUDGET.urgentShare / 2));
});

it('with the whole budget, steps that take their time follow each other without a gap', async () => {
  const { time, node, clock, background } = start(0.99);
  const run = async (): Promise<void> => {
    for (let i = 0; i < 100; i++)
      await inTurn(background, { work: 'backup' }, async () => {
        await pause(clock, 10);
        node.busyMs += 10 - 2 * BUDGET.overheadMs;
      });
  };
  await time.settle(run(), 5_000);
  expect(time.nowMs()).toBe(1_000);
});

it('a small admin call waits for no budget, and one that goes on does', async () => {
  const { time, step } = start(0);
  const timeOf = async (steps: number): Promise<number> => {
    const startMs = time.nowMs();
    for (let i = 0; i < steps; i++) await time.settle(step({ work: 'admin' }, 1), 1_000);
    return time.nowMs() - startMs;
  };
  expect(await timeOf(10)).toBe(0);
  expect(await timeOf(100)).toBeGreaterThan(300);
});

it('without clients, work never waits, and its time still counts', async () => {
  const { background, step } = start(undefined);
  for (let i = 0; i < 10; i++) await step({ work: 'scrub' }, 100);
  expect(background.figuresOf('scrub').spentMs).toBe(1_000);
});

it("a step's wait for another node is not shown as work", async () => {
  const { time, node, clock, meter, background } = start(0.5);
  const step = async (): Promise<void> => {
    node.busyMs += 3;
    await pause(clock, 2_000);
  };
  await time.settle(inTurn(background, { work: 'hints', awaitsOthers: true }, step), 5_000);
  await time.settle(inTurn(background, { work: 'scrub' }, step), 5_000);
  const { totals } = meter;
  expect([totals[AT.hints], totals[AT.scrub]]).toEqual(near(3, 2_000));
});

it('a step does not pay for its wait for a core', async () => {
  const { time, node, background, step } = start(0.5);
  node.onCore = 0.1;
  await time.settle(step({ work: 'scans' }, 400), 1);
  expect(background.delayMs('scans')).toBeCloseTo((40 + BUDGET.overheadMs) / 0.5 - BUDGET.debtMs);
});

it('steps that overlap pay for their time once', async () => {
  const { background, step } = start(undefined);
  await inTurn(background, { work: 'scans' }, () => step({ work: 'repair' }, 5));
  expect([background.figuresOf('scans').spentMs, background.figuresOf('repair').spentMs]).toEqual([
    0, 5,
  ]);
});

it('a wait ends at its limit, at an abort, and when the clients leave', async () => {
  const { time, node, background, step } = start(0);
  await time.settle(step({ work: 'scrub' }, 1_000), 1);
  const abort = new AbortController();
  time.after(20, () => abort.abort());
  time.after(400, () => (node.share = undefined));
  const ends = [{ maxWaitMs: 10 }, { signal: abort.signal }, {}].map((limit) =>
    background.turn({ work: 'scrub', ...limit }).then(() => time.nowMs()),
  );
  expect(await time.settle(Promise.all(ends), 1_000)).toEqual([10, 20, 500]);
});

it("a backlog's urgency raises its class's least share, until it lapses", async () => {
  const { time, background } = start(0);
  const { from } = BUDGET.slowWrites;
  const backlog: { urgency: number } = { urgency: from };
  background.setBacklogUrgency('expiry', backlog, Infinity);
  background.setBacklogUrgency('expiry', { urgency: 0 }, Infinity);
  expect(background.shareOf('expiry')).toBe(from * BUDGET.urgentShare);
  backlog.urgency = 7;
  background.setBacklogUrgency('expiry', backlog, background.begin().atMs + 1_000);
  expect(background.shareOf('expiry')).toBe(BUDGET.urgentShare);
  await time.advance(1_000);
  expect(background.urgencyOf('expiry')).toBe(0);
});

it('steps that use the disk at the same time pay for that time once', async () => {
  const { time, background } = start(0.5);
  const lanes = [1, 2, 3, 4].map(() => background.begin());
  await time.advance(10);
  for (const lane of lanes) background.charge('backup', lane, true);
  expect(background.usedMs).toBeCloseTo(10);
});

it('a pause holds back all work but admin calls, feeds and backlogs', async () => {
  const { time, node, background } = start(0.5);
  node.isPaused = true;
  background.setBacklogUrgency('expiry', { urgency: 0.1 }, Infinity);
  time.after(1_000, () => (node.isPaused = false));
  const waited = (['admin', 'feeds', 'expiry', 'streaming', 'scrub'] as const).map((work) =>
    background.turn({ work, urgency: 1 }).then(() => time.nowMs() >= 1_000),
  );
  expect(await time.settle(Promise.all(waited), 2_000)).toEqual([false, false, false, true, true]);
});
