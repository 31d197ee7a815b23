import { describe, expect, it } from 'vitest';
import { Flights, type Waiter } from '../../../src/env/flights.js';
import { LIMITS } from '../../../src/core/limits.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';

interface Caller extends Waiter {
  readonly done: () => void;
}

/** Flights that take a fixed time. */
function stage(flightMs: number) {
  const scheduler = new Scheduler(eachTurn);
  const clock = new SimProcess('p', scheduler);
  const started: { readonly atMs: number; readonly size: number }[] = [];
  const abandoned: Caller[] = [];
  const flights = new Flights<Caller>({
    clock,
    abandon: (caller) => abandoned.push(caller),
    start: (callers, finish) => {
      started.push({ atMs: scheduler.nowMs(), size: callers.length });
      clock.after(flightMs, () => {
        finish();
        for (const { done } of callers) done();
      });
    },
  });
  const join = (done = (): void => undefined, isWaiting = true): void => {
    flights.join('k', { done, isWaiting: () => isWaiting });
  };
  return { scheduler, flights, started, abandoned, join };
}

describe('flights', () => {
  it.each([1, 8])('do not slow down %i callers that wait for their results', async (callers) => {
    const { scheduler, join } = stage(0.25);
    let results = 0;
    const again = (): void => {
      results += 1;
      join(again);
    };
    for (let i = 0; i < callers; i++) join(again);
    await scheduler.advance(100);
    expect(results).toBeGreaterThan(395 * callers);
  });

  it.each([5_000, 40_000])('keep their distance at %i waiters a second', async (perSecond) => {
    const { scheduler, started, join } = stage(0.5);
    for (let atMs = 0; atMs < 100; atMs += 1000 / perSecond) scheduler.after(atMs, () => join());
    await scheduler.advance(110);
    expect(started.length).toBeLessThan(100 / LIMITS.flightGapMs + 5);
  });

  it('do not wait for an overdue flight, and leave out waiters that have ended', async () => {
    const { scheduler, started, join } = stage(1_000);
    join();
    join();
    join(undefined, false);
    await scheduler.advance(100);
    expect(started).toEqual([
      { atMs: 0, size: 1 },
      { atMs: LIMITS.flightOverdueMs, size: 1 },
    ]);
  });

  it('abandon queued and later waiters when they are closed', async () => {
    const { scheduler, flights, started, abandoned, join } = stage(1);
    join();
    join();
    flights.close();
    join();
    await scheduler.advance(100);
    expect([started.length, abandoned.length]).toEqual([1, 2]);
  });
});
