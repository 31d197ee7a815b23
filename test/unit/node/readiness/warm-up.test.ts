import { describe, expect, it } from 'vitest';
import { awaitSpareTime } from '../../../../src/node/readiness/warm-up.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { eachTurn } from '../../../../src/host/turn.js';

interface Load {
  /** The event loop's busy share in each second. The last one repeats. */
  readonly busy: readonly number[];
  readonly perSecond?: number;
  readonly maxMs?: number;
  readonly stopMs?: number;
}

/** Returns how the wait ended, and after how many milliseconds. */
async function warmUp({ busy, perSecond = 1_000, maxMs = 20_000, stopMs }: Load) {
  const scheduler = new Scheduler(eachTurn);
  const stopping = new AbortController();
  if (stopMs !== undefined) scheduler.after(stopMs, () => stopping.abort());
  const loopBusyMs = (): number => {
    let sumMs = 0;
    for (let second = 0; second * 1_000 < scheduler.nowMs(); second++) {
      const spanMs = Math.min(1_000, scheduler.nowMs() - second * 1_000);
      sumMs += spanMs * busy[Math.min(second, busy.length - 1)]!;
    }
    return sumMs;
  };
  const parts = {
    clock: { monotonicMs: () => scheduler.nowMs(), after: scheduler.after.bind(scheduler) },
    facts: { loopBusyMs },
    served: () => (perSecond * scheduler.nowMs()) / 1_000,
  };
  const end = await scheduler.settle(awaitSpareTime(parts, maxMs, stopping.signal), 60_000);
  return [end, scheduler.nowMs()];
}

describe('the warm-up of a node', () => {
  it('takes three seconds under a light load', async () => {
    expect(await warmUp({ busy: [0.3] })).toEqual(['spare', 3_000]);
  });

  it('lasts until the node has been quiet for three seconds in a row', async () => {
    const busy = [0.9, 0.3, 0.3, 0.5, 0.3];
    expect(await warmUp({ busy })).toEqual(['spare', 7_000]);
  });

  it('lasts until the request path has run often enough, unless requests are rare', async () => {
    expect(await warmUp({ busy: [0.1], perSecond: 250 })).toEqual(['spare', 8_000]);
    expect(await warmUp({ busy: [0.1], perSecond: 50 })).toEqual(['spare', 3_000]);
  });

  it('ends at its limit if the node stays busy', async () => {
    expect(await warmUp({ busy: [0.5], maxMs: 4_500 })).toEqual(['busy', 4_500]);
  });

  it('does not wait for background work', async () => {
    expect(await warmUp({ busy: [1], perSecond: 2 })).toEqual(['spare', 3_000]);
  });

  it('does not delay a stop', async () => {
    expect(await warmUp({ busy: [1], stopMs: 1_200 })).toEqual(['busy', 1_200]);
  });
});
