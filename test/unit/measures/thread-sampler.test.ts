import { expect, it } from 'vitest';
import type { Clock } from '../../../src/env/clock.js';
import { eachTurn } from '../../../src/host/turn.js';
import { createMeasures } from '../../../src/measures/thread-sampler.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { overriding } from '../../support/overriding.js';

function sampled(cpuShare = 0) {
  const scheduler = new Scheduler(eachTurn);
  const process = new SimProcess('n1', scheduler);
  const cpuMs = (): number => cpuShare * scheduler.nowMs();
  const { sampler } = createMeasures(overriding<Clock>(process, { cpuMs }));
  const wakeUpsPerSecond = async (): Promise<number> => {
    const before = scheduler.executed();
    await scheduler.advance(11_000);
    return Math.round((scheduler.executed() - before) / 11);
  };
  return { scheduler, process, sampler, release: sampler.hold(), wakeUpsPerSecond };
}

it.each([
  { cpuShare: 0.01, perSecond: 5 },
  { cpuShare: 0.5, perSecond: 27 },
])('wakes $perSecond times a second at $cpuShare of a core', async ({ cpuShare, perSecond }) => {
  const { scheduler, wakeUpsPerSecond } = sampled(cpuShare);
  await scheduler.advance(1_000);
  expect(await wakeUpsPerSecond()).toBe(perSecond);
});

it('keeps one timer until the last holder has released it', async () => {
  const { sampler, release, wakeUpsPerSecond } = sampled();
  const releaseOther = sampler.hold();
  release();
  release();
  expect(await wakeUpsPerSecond()).toBe(5);
  releaseOther();
  expect(await wakeUpsPerSecond()).toBe(0);
  expect([sampler.pauses.isStarved, sampler.pauses.longestSince(0)]).toEqual([false, 0]);
});

it('the recent delay covers the time since the previous query', async () => {
  const { scheduler, process, sampler } = sampled();
  process.pause();
  await scheduler.advance(420);
  process.resume();
  await scheduler.advance(1);
  expect(sampler.recentDelayMs()).toBe(200);
  await scheduler.advance(500);
  expect(sampler.recentDelayMs()).toBe(0);
});

it('input that overtakes the timer after a pause sees that pause everywhere, and once', async () => {
  const { scheduler, process, sampler } = sampled();
  const [delaysMs, stallsMs] = [[] as number[], [] as number[]];
  sampler.onDelay((delayMs) => delaysMs.push(delayMs));
  sampler.follow({ wantedMs: 100, sampled: (_, lateMs) => stallsMs.push(lateMs) });
  process.pause();
  await scheduler.advance(3_000);
  sampler.catchUp();
  expect(sampler.pauses.unreadMs).toBe(3_000);
  process.resume();
  await scheduler.advance(1);
  expect([delaysMs, stallsMs]).toEqual([[2_900], [2_899, 0]]);
  expect([sampler.pauses.longestSince(0), sampler.pauses.isStarved]).toEqual([3_000, true]);
});
