import { beforeEach, describe, expect, it } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import type { ClientLoad } from '../../../../src/core/repair/repair-messages.js';
import { TaskGroup } from '../../../../src/env/task-group.js';
import { ClientLoadMonitor } from '../../../../src/node/admission/client-load-monitor.js';

let nowMs: number;
let served: number;
/** Event-loop delay. */
let delayMs: number;
let samples: number;
/** Total working time of the event loop. */
let busyMs: number;
let watch: ClientLoadMonitor;
/** Runs the monitor's periodic timer. */
let tick: () => void;

beforeEach(() => {
  [nowMs, served, delayMs, samples, busyMs] = [0, 0, 0, 0, 0];
  watch = new ClientLoadMonitor({
    clock: { monotonicMs: () => nowMs },
    tasks: new TaskGroup({
      after: (_, run) => {
        tick = run;
        return { cancel: () => undefined };
      },
    }),
    facts: {
      loopBusyMs: () => busyMs,
      recentLoopDelayMs: () => {
        samples += 1;
        return delayMs;
      },
    },
    served: () => served,
  });
  watch.start();
});

/** Returns the load after `ms` at the given request rate. */
function loadAfter(ms: number, perSecond = 100): ClientLoad['state'] {
  nowMs += ms;
  served += (perSecond * ms) / 1000;
  return watch.load().state;
}

describe('client load', () => {
  it('is "none" at a very low request rate, whatever the event-loop delay', () => {
    delayMs = 50;
    expect(loadAfter(LIMITS.clientSampleMs, LIMITS.clientRequests - 1)).toBe('none');
  });

  it('is "served", or "late" when the event loop is delayed', () => {
    expect(loadAfter(LIMITS.clientSampleMs)).toBe('served');
    delayMs = LIMITS.clientLateMs + 0.1;
    expect(loadAfter(LIMITS.clientSampleMs)).toBe('late');
    delayMs = LIMITS.clientLateMs;
    expect(loadAfter(LIMITS.clientSampleMs)).toBe('served');
  });

  it('is sampled once per interval, however often it is queried', () => {
    loadAfter(LIMITS.clientSampleMs);
    delayMs = 50;
    for (let i = 0; i < 9; i++) expect(loadAfter(LIMITS.clientSampleMs / 10)).toBe('served');
    expect(samples).toBe(1);
    expect(loadAfter(LIMITS.clientSampleMs / 10)).toBe('late');
  });

  it('is "late" only when the delay is well above the baseline without repair', () => {
    delayMs = 4;
    tick();
    delayMs = 7;
    expect(loadAfter(LIMITS.clientSampleMs)).toBe('served');
    // A sample taken during a repair does not set the baseline.
    tick();
    delayMs = 9;
    expect(loadAfter(LIMITS.clientSampleMs)).toBe('late');
  });

  it('stops being "late" when a lasting delay becomes the new baseline', () => {
    delayMs = 4;
    for (let i = 1; i < LIMITS.clientBaselineSamples; i++)
      expect(loadAfter(LIMITS.clientSampleMs)).toBe('late');
    expect(loadAfter(LIMITS.clientSampleMs)).toBe('served');
    delayMs = 9;
    expect(loadAfter(LIMITS.clientSampleMs)).toBe('late');
  });

  it('is "none" after a period without repair, until the next sample', () => {
    delayMs = 50;
    expect(loadAfter(LIMITS.clientSampleMs)).toBe('late');
    tick();
    tick();
    expect(watch.load().state).toBe('none');
  });

  it('is "late" at a very high delay, even if the baseline is as high', () => {
    delayMs = 100;
    tick();
    expect(loadAfter(LIMITS.clientSampleMs)).toBe('late');
  });
});

describe('client pressure', () => {
  function pressureAfter(ms: number, perSecond: number, utilisation: number): number {
    busyMs += ms * utilisation;
    loadAfter(ms, perSecond);
    return watch.load().pressure;
  }

  it('is 0 with few requests, even if background work fills the event loop', () => {
    expect(pressureAfter(5_000, 50, 1)).toBe(0);
  });

  it('is 0 if many requests leave a fast machine almost idle', () => {
    expect(pressureAfter(5_000, 2_000, 0.04)).toBe(0);
  });

  it('rises with the load, up to 1', () => {
    const [low, middle, high] = [200, 500, 2_000].map((rate) => pressureAfter(5_000, rate, 0.6));
    expect(low).toBeGreaterThan(0);
    expect(middle).toBeGreaterThan(4 * (low ?? 1));
    expect(high).toBe(1);
  });

  it('ends with the first sample after a burst', () => {
    expect(pressureAfter(5_000, 10_000, 1)).toBe(1);
    expect(pressureAfter(LIMITS.clientPressureMs, 50, 1)).toBe(0);
  });

  it('outlasts the pause that it causes in background work', () => {
    expect(pressureAfter(5_000, 2_000, 1)).toBe(1);
    expect(pressureAfter(LIMITS.clientPressureMs, 2_000, 0.1)).toBe(1);
  });
});
