import { expect, it } from 'vitest';
import type { Clock } from '../../../../src/env/clock.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { createMeasures } from '../../../../src/measures/thread-sampler.js';
import { ThreadWatch } from '../../../../src/node/latency/thread-watch.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';

/** Returns the wake-ups in a second, on a machine where every timer waits 8 ms for a core. */
async function beatsWith(requestsPerSecond: number): Promise<number> {
  const scheduler = new Scheduler(eachTurn);
  const process = new SimProcess('n1', scheduler);
  let beats = 0;
  const clock: Clock = {
    wallMs: () => process.wallMs(),
    monotonicMs: () => process.monotonicMs(),
    after: (delayMs, run) => process.after(delayMs + 8, run),
  };
  const probe = {
    thread: () => ({ cpuMs: 0, waitMs: 8 * beats++ }),
    withheld: () => ({ throttledMs: 0, stolenMs: 0 }),
  };
  const { meter, sampler } = createMeasures(clock);
  sampler.hold();
  new ThreadWatch({ clock, meter, sampler }, probe, { observe: () => undefined }).start();
  for (let i = 0; i < 10 * requestsPerSecond; i++) {
    meter.requested();
    await scheduler.advance(1000 / requestsPerSecond);
  }
  return beats / 10;
}

it('a busy node follows stalls that repeat', async () => {
  expect(await beatsWith(50)).toBeGreaterThan(70);
});

it('a node with few requests does not add to a crowded machine', async () => {
  expect(await beatsWith(1)).toBeLessThan(20);
});
