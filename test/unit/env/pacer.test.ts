import { expect, it } from 'vitest';
import type { Pace } from '../../../src/core/pace-limits.js';
import { Pacer } from '../../../src/env/pacer.js';
import { pause } from '../../../src/env/pause.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';

const YIELDING = { bytesPerSecond: 50_000, busyIdleRatio: 4, slower: { late: 8 } };

it.each<[Pace, 'served' | 'late', number, number]>([
  [{}, 'late', 1, 10],
  [{ idleRatio: 2 }, 'served', 0, 30],
  [YIELDING, 'late', 0, 20],
  [YIELDING, 'served', 0.2, 50],
  [YIELDING, 'late', 1, 160],
  [{ ignoresClients: true, ...YIELDING }, 'late', 1, 20],
])('at %j, with clients %s at %f, a step recurs every %i ms', async (...given) => {
  const [pace, state, pressure, everyMs] = given;
  const scheduler = new Scheduler(eachTurn);
  const clock = new SimProcess('n1', scheduler);
  const { signal } = new AbortController();
  const pacer = new Pacer({ clock, clients: () => ({ state, pressure }) }, pace);
  const step = () => pause(clock, 10, signal).then(() => ({ sizeBytes: 1_000 }));
  for (let i = 0; i < 10; i++) await scheduler.settle(pacer.work(signal, step), 1_000);
  expect(scheduler.nowMs() / 10).toBeCloseTo(everyMs, 0);
});
