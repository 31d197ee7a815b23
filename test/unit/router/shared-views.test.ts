import { describe, expect, it } from 'vitest';
import { expected } from '../../../src/core/errors.js';
import { eachTurn } from '../../../src/host/turn.js';
import { ROUTER_LIMITS } from '../../../src/router/router-limits.js';
import { SharedViews } from '../../../src/router/shared-views.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';

/** Each request takes `tookMs`, and returns its name and number. */
function staged(tookMs: number) {
  const scheduler = new Scheduler(eachTurn);
  const clock = new SimProcess('r1', scheduler);
  const views = new SharedViews<string>(clock);
  const timeoutsMs: number[] = [];
  const run = (name: string, remainingMs = 5_000): Promise<string> => {
    const view = (ms: number): Promise<string> => {
      const response = `${name}${timeoutsMs.push(ms)}`;
      return new Promise((resolve) => clock.after(tookMs, () => resolve(response)));
    };
    return views.run(name, view, remainingMs);
  };
  const all = <T>(calls: readonly Promise<T>[]): Promise<T[]> =>
    scheduler.settle(Promise.all(calls), 60_000);
  return { run, all, timeoutsMs };
}

describe('shared views', () => {
  it('share only a request of the same name that has not begun', async () => {
    const { run, all } = staged(10);
    const calls = ['a', 'b', 'a', 'b', 'a'].map((name) => run(name));
    expect(await all(calls)).toEqual(['a1', 'b2', 'a3', 'b4', 'a3']);
  });

  it('do not wait long for a slow request, and get the time of the most patient caller', async () => {
    const { run, all, timeoutsMs } = staged(4_000);
    await all([run('a'), run('a', 300), run('a', 9_000)]);
    expect(timeoutsMs).toEqual([5_000, 9_000 - ROUTER_LIMITS.sharedViewWaitMs]);
  });

  it('refuse callers beyond the limit, until others have ended', async () => {
    const { run, all } = staged(10);
    const calls = Array.from({ length: ROUTER_LIMITS.sharedViews }, () => run('a'));
    expect(await run('a').catch(expected)).toMatchObject({ code: 'KV_OVERLOADED' });
    await all(calls);
    expect(await all([run('a')])).toEqual(['a3']);
  });
});
