import { expect, it } from 'vitest';
import { Backlog, PauseWatch } from '../../../src/env/pause-watch.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { eachTurn } from '../../../src/host/turn.js';

function watched() {
  const scheduler = new Scheduler(eachTurn);
  const process = new SimProcess('n1', scheduler);
  const watch = new PauseWatch(process);
  watch.start();
  const pause = async (forMs: number): Promise<void> => {
    process.pause();
    await scheduler.advance(forMs);
    process.resume();
    await scheduler.advance(1);
  };
  return { scheduler, watch, pause };
}

it('counts many short pauses as starvation, and not as one long pause', async () => {
  const { scheduler, watch, pause } = watched();
  for (let i = 0; i < 20; i++) await pause(500);
  expect([watch.longestSince(0) < 600, watch.isStarved]).toEqual([true, true]);
  await scheduler.advance(5_000);
  expect(watch.isStarved).toBe(false);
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
