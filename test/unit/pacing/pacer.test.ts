import { describe, expect, it } from 'vitest';
import type { Pace } from '../../../src/core/pace-limits.js';
import { pause } from '../../../src/env/pause.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Pacer } from '../../../src/pacing/pacer.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { lowestBudget } from '../../support/cluster/fixed-budget.js';

const YIELDING = { work: 'scrub', bytesPerSecond: 50_000 } as const;

it.each<[Pace, boolean, number]>([
  [{}, true, 11],
  [YIELDING, false, 20],
  [YIELDING, true, 25],
  [{ urgency: 1, ...YIELDING }, true, 20],
  [{ ignoresClients: true, ...YIELDING }, true, 20],
])('at %j, with clients %s, a step recurs every %i ms', async (pace, hasClients, everyMs) => {
  const scheduler = new Scheduler(eachTurn);
  const clock = new SimProcess('n1', scheduler);
  const { signal } = new AbortController();
  const pacer = new Pacer({ clock, background: lowestBudget(clock, () => hasClients) }, pace);
  const step = () => pause(clock, 10, signal).then(() => ({ sizeBytes: 1_000 }));
  for (let i = 0; i < 200; i++) await scheduler.settle(pacer.work(signal, step), 1_000);
  expect(scheduler.nowMs() / 200).toBeCloseTo(everyMs, 0);
});

describe('at one byte a millisecond', () => {
  const RATE = { bytesPerSecond: 1_000 };

  function start(pace: Pace | (() => Pace)) {
    const scheduler = new Scheduler(eachTurn);
    const clock = new SimProcess('n1', scheduler);
    const pacer = new Pacer({ clock }, pace);
    return { scheduler, pacer };
  }

  it('callers pass in order of arrival', async () => {
    const { scheduler, pacer } = start(RATE);
    const passed = [300, 10, 2_000].map((bytes) => pacer.pass(bytes).then(() => scheduler.nowMs()));
    expect(await scheduler.settle(Promise.all(passed), 5_000)).toEqual([300, 310, 2_310]);
  });

  it('an aborted caller does not delay the next', async () => {
    const { scheduler, pacer } = start(RATE);
    const stream = new AbortController();
    const waiting = pacer.pass(60_000, stream.signal);
    stream.abort();
    await scheduler.settle(waiting, 1);
    expect(pacer.delayMs(10)).toBe(10);
  });

  it.each([1e6, Infinity])(
    'a waiting caller notices a new rate of %d within a second',
    async (bytesPerSecond) => {
      let pace = RATE;
      const { scheduler, pacer } = start(() => pace);
      const waiting = pacer.pass(60_000);
      pace = { bytesPerSecond };
      await scheduler.settle(waiting, 100_000);
      expect(scheduler.nowMs()).toBeLessThanOrEqual(1_000);
    },
  );

  it.each([
    [{}, 0],
    [{ burstMs: 250 }, 250],
    [{ catchUpMs: 400 }, 400],
  ])('with %j, an idle minute saves %i bytes', async (pace, saved) => {
    const { scheduler, pacer } = start({ ...RATE, ...pace });
    pacer.charge(1);
    await scheduler.advance(60_000);
    expect(pacer.delayMs(1_000)).toBe(1_000 - saved);
  });
});
