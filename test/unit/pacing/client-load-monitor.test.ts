import { expect, it } from 'vitest';
import { BUDGET } from '../../../src/core/pace-limits.js';
import {
  ClientLoadMonitor,
  type ClientLoadMonitorParts,
} from '../../../src/pacing/client-load-monitor.js';
import { clusterOfSize } from '../../support/metadata/states.js';

const { min } = BUDGET.favour.balanced;
/** What 400 requests a second leave. */
const ALL = 0.8;

/** A node whose requests take 0.5 ms each, and whose work uses all of its budget. */
function start(favour: keyof typeof BUDGET.favour = 'balanced', targetMs = 10) {
  const total = { ms: 0, served: 0, workMs: 0 };
  const cluster = { hasPlan: false, pausedMs: 0 };
  let met = { typicalMs: { thread: 0, sync: 0 }, count: 0, slow: 0 };
  const settings = { ...clusterOfSize(1).settings, chosen: { favour, 'latency-target': targetMs } };
  const parts: Omit<ClientLoadMonitorParts, 'tasks'> = {
    clock: { monotonicMs: () => total.ms, wallMs: () => total.ms + BUDGET.pause.forMs },
    totals: () => ({
      ...total,
      atMs: total.ms,
      withoutFeeds: total.served,
      busyMs: total.workMs + total.served / 2,
    }),
    delays: () => met,
    hasPlan: () => cluster.hasPlan,
    settings: () => settings,
  };
  const monitor = new ClientLoadMonitor(parts as ClientLoadMonitorParts);
  const run = (
    seconds: number,
    {
      perSecond = 400,
      delays = [0, 0],
      works = true,
      slowAt = (_share: number): number => 0,
      addedAt = (_share: number): number => 0,
    } = {},
  ) => {
    for (let ms = 0; ms < 1000 * seconds; ms += BUDGET.sampleMs) {
      const count = (perSecond * BUDGET.sampleMs) / 1000;
      const { share: allowed = 0, isPaused = false } = monitor.budget() ?? {};
      const share = works && !isPaused ? allowed : 0;
      if (isPaused) cluster.pausedMs += BUDGET.sampleMs;
      const [thread = 0, sync = 0] = delays.map((one) => one + addedAt(share));
      met = { typicalMs: { thread, sync }, count, slow: count * slowAt(share) };
      total.workMs += share * BUDGET.sampleMs;
      total.served += (perSecond * BUDGET.sampleMs) / 1000;
      total.ms += BUDGET.sampleMs;
      monitor.budget();
    }
    return monitor.budget()?.share;
  };
  return { monitor, run, cluster };
}

it('sets no budget without clients, however long the delays', () => {
  const { monitor, run } = start();
  run(5);
  expect(run(1, { perSecond: 5, delays: [50, 50] })).toBeUndefined();
  expect(monitor.load()).toEqual({ state: 'none', pressure: 0 });
});

it('gives the work at once all the time that clients leave', () => {
  const { run } = start();
  expect(run(0.5)).toBeCloseTo(ALL);
  expect(run(1, { perSecond: 1_200 })).toBeCloseTo(0.4);
});

it.each([
  [20, 0],
  [0, 20],
])('falls to the lowest budget within two seconds of delays of %i and %i ms', (...delays) => {
  const { monitor, run } = start();
  run(60);
  expect(run(0.5, { delays })).toBeGreaterThan(ALL / 2);
  expect(run(1, { delays })).toBeCloseTo(min);
  expect(monitor.load().state).toBe('late');
  expect(run(3)).toBeCloseTo(ALL);
});

it.each([
  [10, 3],
  [100, 30],
])('with a target of %i ms, accepts delays that rise to %i ms', (targetMs, delayMs) => {
  const { run } = start('balanced', targetMs);
  run(60, { works: false });
  expect(run(2, { delays: [delayMs, delayMs] })).toBeCloseTo(ALL);
});

it.each([200, 1_000])(
  'finds the share at which 1 %% of %i requests a second are slow',
  (perSecond) => {
    const { run } = start();
    expect(run(120, { perSecond, slowAt: (share) => share / 30 })).toBeCloseTo(0.3, 1);
  },
);

it.each([{ delays: [0, 20] }, { slowAt: () => 0.3 }])(
  'does not blame the work for a target that is missed without it: %o',
  (missed) => {
    const known = start();
    known.run(30, { works: false, ...missed });
    expect(known.run(1, missed)).toBeCloseTo(ALL);
    const sudden = start();
    sudden.run(5);
    expect(sudden.run(60, missed)).toBeCloseTo(ALL);
  },
);

it.each(['balanced', 'work'] as const)(
  'never takes a delay that the work causes for usual, with favour %s',
  (favour) => {
    const { run } = start(favour, 1);
    run(30, { works: false, delays: [5, 5] });
    const addedAt = (share: number): number => (share > 0 ? 5 : 0);
    expect(run(285, { delays: [5, 5], addedAt })).toBeCloseTo(BUDGET.favour[favour].min);
  },
);

it('does not learn from a quiet moment while a plan runs on other nodes', () => {
  const { run, cluster } = start();
  run(5, { works: false });
  cluster.hasPlan = true;
  run(10, { works: false, delays: [20, 20] });
  expect(run(5, { delays: [20, 20] })).toBeCloseTo(min);
});

it.each([
  { delays: [20, 20], works: true, pausedMs: 3 * BUDGET.pause.forMs },
  { delays: [20, 20], works: false, pausedMs: 0 },
  { delays: [1, 1], works: true, pausedMs: 0 },
])('pauses only endless work beside a missed target: %o', ({ pausedMs, ...load }) => {
  const { run, cluster } = start();
  run(100, load);
  expect(cluster.pausedMs).toBe(pausedMs);
});

it('leaves half of the time to the work beside 30 requests a second, however late they are', () => {
  expect(start().run(2, { perSecond: 30, delays: [500, 500] })).toBeCloseTo(0.5, 1);
});

it('follows the setting', () => {
  const { run } = start('work');
  expect(run(5, { delays: [10, 10] })).toBeCloseTo(ALL);
  expect(run(2, { delays: [50, 50] })).toBe(0.5);
  expect(start('clients').run(60)).toBeLessThan(0.1);
});

it.each([
  [50, 0],
  [400, 0.25],
  [1_000, 1],
])('says that %i requests a second are a pressure of %f', (perSecond, pressure) => {
  const { monitor, run } = start();
  run(2, { perSecond });
  expect(monitor.load().pressure).toBeCloseTo(pressure);
});
