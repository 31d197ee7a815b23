import { expect, it } from 'vitest';
import { BUDGET } from '../../../../src/core/pace-limits.js';
import {
  ClientLoadMonitor,
  type ClientLoadMonitorParts,
} from '../../../../src/node/admission/client-load-monitor.js';

const { min, max } = BUDGET.favour.balanced;

/** A node whose requests take 0.5 ms each, and whose work uses all of its budget. */
function start(favour: keyof typeof BUDGET.favour = 'balanced') {
  const total = { ms: 0, served: 0, workMs: 0 };
  let delaysMs = [0, 0];
  const parts: Omit<ClientLoadMonitorParts, 'tasks'> = {
    clock: { monotonicMs: () => total.ms },
    facts: { loopBusyMs: () => total.workMs + total.served / 2 },
    served: () => total.served,
    servedWithoutFeeds: () => total.served,
    backgroundMs: () => total.workMs,
    delaysMs: [() => delaysMs[0], () => delaysMs[1]],
    favour: () => favour,
  };
  const monitor = new ClientLoadMonitor(parts as ClientLoadMonitorParts);
  const run = (seconds: number, { perSecond = 400, delays = [0, 0], works = true } = {}) => {
    delaysMs = delays;
    for (let ms = 0; ms < 1000 * seconds; ms += BUDGET.sampleMs) {
      if (works) total.workMs += (monitor.budget()?.share ?? 0) * BUDGET.sampleMs;
      total.served += (perSecond * BUDGET.sampleMs) / 1000;
      total.ms += BUDGET.sampleMs;
      monitor.budget();
    }
    return monitor.budget()?.share;
  };
  return { monitor, run };
}

it('sets no budget without clients, however long the delays', () => {
  const { monitor, run } = start();
  run(5);
  expect(run(1, { perSecond: 5, delays: [50, 50] })).toBeUndefined();
  expect(monitor.load()).toEqual({ state: 'none', pressure: 0 });
});

it('starts low, and rises to a share of the time that clients leave', () => {
  const { run } = start();
  expect(run(60, { works: false })).toBe(min);
  expect(run(60)).toBeCloseTo(max * 0.8);
  expect(run(1, { perSecond: 1_200 })).toBeCloseTo(max * 0.4);
});

it.each([
  [5, 0],
  [0, 5],
])('falls to the lowest budget within two seconds of delays of %i and %i ms', (...delays) => {
  const { monitor, run } = start();
  run(60);
  expect(run(2, { delays })).toBe(min);
  expect(monitor.load().state).toBe('late');
});

it('does not blame the work for a delay that remains at the lowest budget', () => {
  const { run } = start();
  run(5);
  expect(run(180, { delays: [0, 20] })).toBeCloseTo(max * 0.8);
});

it('follows the setting', () => {
  const { run } = start('work');
  run(5);
  expect(run(2, { delays: [50, 50] })).toBe(0.5);
  expect(start('clients').run(60)).toBeLessThan(0.1);
});

it.each([
  [50, 0],
  [400, 0.25],
  [1_000, 1],
])('tells older peers that %i requests a second are a pressure of %f', (perSecond, pressure) => {
  const { monitor, run } = start();
  run(2, { perSecond });
  expect(monitor.load().pressure).toBeCloseTo(pressure);
});
