import { setImmediate as immediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { SystemClock } from '../../../src/host/system-clock.js';
import { inForeground } from '../../../src/pacing/incremental.js';
import type { Steps } from '../../../src/stdx/steps.js';

it('concurrent computations let the event loop poll between any two of their turns', async () => {
  const clock = new SystemClock();
  const polls: number[] = [];
  let poll = 0;
  function* work(): Steps<void> {
    for (let step = 0; step < 5; step++) {
      // Each step uses up a turn, and lasts until the next timer is due.
      for (const endMs = clock.monotonicMs() + 3; clock.monotonicMs() < endMs;);
      yield;
      polls.push(poll);
    }
  }
  const done = Promise.all([work(), work(), work()].map((steps) => inForeground(clock, steps)));
  for (; polls.length < 15; poll++) await immediate();
  await done;
  expect(new Set(polls).size).toBe(15);
});
