import { expect, it } from 'vitest';
import type { Clock } from '../../../src/env/clock.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Backlog } from '../../../src/measures/pause-watch.js';
import { createMeasures } from '../../../src/measures/thread-sampler.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { overriding } from '../../support/overriding.js';

function watched() {
  const scheduler = new Scheduler(eachTurn);
  const process = new SimProcess('n1', scheduler);
  const used = { cpuMs: 0 };
  const { sampler } = createMeasures(overriding<Clock>(process, { cpuMs: () => used.cpuMs }));
  const watch = sampler.pauses;
  sampler.hold();
  const pause = async (forMs: number): Promise<void> => {
    process.pause();
    await scheduler.advance(forMs);
    process.resume();
    await scheduler.advance(1);
  };
  return { scheduler, process, sampler, watch, pause, used };
}

it('counts many short pauses as starvation, and not as one long pause', async () => {
  const { scheduler, watch, pause } = watched();
  for (let i = 0; i < 20; i++) await pause(500);
  expect([watch.longestSince(0) < 600, watch.isStarved]).toEqual([true, true]);
  await scheduler.advance(5_000);
  expect(watch.isStarved).toBe(false);
});

it.each([Infinity, 37, 4])(
  'notices a quota that renews every 100 ms, also in step with it and with samples every %d ms',
  async (wantedMs) => {
    const { scheduler, sampler, watch, pause } = watched();
    sampler.follow({ wantedMs, sampled: () => undefined });
    for (let period = 0; period < 20; period++) {
      await scheduler.advance(9);
      await pause(90);
    }
    expect(watch.isStarved).toBe(true);
  },
);

it.each([
  { cause: 'one garbage collection', cpuMs: 800, isStarved: false },
  { cause: 'a turn with a tenth of a core', cpuMs: 80, isStarved: true },
])('after $cause, starvation is $isStarved', async ({ cpuMs, isStarved }) => {
  const { scheduler, process, watch, used } = watched();
  process.pause();
  await scheduler.advance(800);
  used.cpuMs += cpuMs;
  const inThatTurn = watch.isStarved;
  process.resume();
  await scheduler.advance(1);
  expect([inThatTurn, watch.isStarved]).toEqual([isStarved, isStarved]);
});

it('lets old input pass from one accepted connection to the next, however slowly they come', async () => {
  const { scheduler, watch, pause } = watched();
  const busy = new Backlog(watch);
  busy.setHeld(true);
  await pause(5_000);
  await scheduler.advance(10_000);
  expect(new Backlog(watch, 0).pausedMs).toBe(5_000);
  // A connection that is always backed up must not stay old for ever.
  expect(busy.pausedMs).toBe(0);
});
