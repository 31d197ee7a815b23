import { expect, it } from 'vitest';
import { closedLoop, openLoop } from '../../../../src/cli/bench/loops.js';
import { Tally } from '../../../../src/cli/bench/tally.js';
import { KvError } from '../../../../src/core/errors.js';
import type { Clock } from '../../../../src/env/clock.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';

function stage(timersLateMs = 0) {
  const [scheduler, tally] = [new Scheduler(eachTurn), new Tally()];
  const clock: Clock = {
    wallMs: () => 0,
    monotonicMs: () => scheduler.nowMs(),
    after: (ms, run) => scheduler.after(ms + timersLateMs, run),
  };
  return {
    tally,
    loop: { clock, durationMs: 1_000, tally: () => tally },
    take: (ms: number) => new Promise<void>((resolve) => scheduler.after(ms, resolve)),
    run: (loop: Promise<void>) => scheduler.settle(loop, 60_000),
  };
}

it.each([3, 700, 5_000])('an open loop at %i/s adds no latency of its own', async (perSecond) => {
  const { tally, loop, take, run } = stage();
  await run(openLoop({ ...loop, perSecond }, () => take(2)));
  expect(tally.all().snapshot()).toMatchObject({ count: perSecond, minMs: 2, maxMs: 2 });
});

it('a stall counts against every operation that was due, but not against the generator', async () => {
  const { tally, loop, take, run } = stage();
  await run(openLoop({ ...loop, perSecond: 100, inFlight: 1 }, (n) => take(n === 0 ? 500 : 0)));
  expect(tally.all().percentile(75)).toBeCloseTo(250, -1);
  expect(tally.startDelay.percentile(100)).toBe(0);
});

it('late timers are recorded', async () => {
  const { tally, loop, take, run } = stage(5);
  await run(openLoop({ ...loop, perSecond: 100 }, () => take(1)));
  expect(tally.startDelay.percentile(100)).toBe(5);
});

it('operations that never start are missed', async () => {
  const { tally, loop, take, run } = stage();
  await run(openLoop({ ...loop, perSecond: 100, inFlight: 4 }, () => take(2_000)));
  expect([tally.succeeded, tally.missed, tally.all().count]).toEqual([4, 96, 100]);
});

it.each([openLoop, closedLoop])('%o ends on its signal, and waits for replies', async (start) => {
  const { tally, loop, take, run } = stage();
  const stop = new AbortController();
  void take(95).then(() => stop.abort());
  const endless = { ...loop, durationMs: Infinity, perSecond: 100, inFlight: 10 };
  await run(start({ ...endless, signal: stop.signal }, () => take(300)));
  expect(tally.succeeded).toBe(10);
});

it('instant failures let time pass, and merge by code', async () => {
  const { tally, loop, run } = stage();
  await run(
    closedLoop({ ...loop, inFlight: 1 }, () =>
      Promise.reject(new KvError('KV_OVERLOADED', 'full')),
    ),
  );
  const sum = new Tally().merge(tally.toData()).merge(structuredClone(tally.toData()));
  expect([...sum.failures.values()]).toEqual([
    { code: 'KV_OVERLOADED', count: 2_000, message: 'full' },
  ]);
  expect(sum.all().snapshot()).toEqual({ ...tally.all().snapshot(), count: 2_000 });
});
