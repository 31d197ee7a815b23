import { beforeEach, describe, expect, it } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import type { ClientLoad } from '../../../../src/core/repair/repair-messages.js';
import { ClientLoadMonitor } from '../../../../src/node/admission/client-load-monitor.js';

let nowMs: number;
let served: number;
/** How late the event loop is. */
let delayMs: number;
let looks: number;
let watch: ClientLoadMonitor;
/** What the watch does from time to time. */
let tick: () => void;

beforeEach(() => {
  [nowMs, served, delayMs, looks] = [0, 0, 0, 0];
  watch = new ClientLoadMonitor({
    clock: {
      monotonicMs: () => nowMs,
      after: (_, run) => {
        tick = run;
        return { cancel: () => undefined };
      },
    },
    facts: {
      recentLoopDelayMs: () => {
        looks += 1;
        return delayMs;
      },
    },
    served: () => served,
  });
  watch.start();
});

/** What is told after some time in which so many requests came per second. */
function loadAfter(ms: number, perSecond = 100): ClientLoad {
  nowMs += ms;
  served += (perSecond * ms) / 1000;
  return watch.load();
}

describe('the clients of a node', () => {
  it('are none when hardly anybody asks, however late the event loop is', () => {
    delayMs = 50;
    expect(loadAfter(LIMITS.clientLookMs, LIMITS.clientRequests - 1)).toBe('none');
  });

  it('are served, or wait when the event loop is late', () => {
    expect(loadAfter(LIMITS.clientLookMs)).toBe('served');
    delayMs = LIMITS.clientLateMs + 0.1;
    expect(loadAfter(LIMITS.clientLookMs)).toBe('late');
    delayMs = LIMITS.clientLateMs;
    expect(loadAfter(LIMITS.clientLookMs)).toBe('served');
  });

  it('are looked at once in a while, whoever asks', () => {
    loadAfter(LIMITS.clientLookMs);
    delayMs = 50;
    for (let i = 0; i < 9; i++) expect(loadAfter(LIMITS.clientLookMs / 10)).toBe('served');
    expect(looks).toBe(1);
    expect(loadAfter(LIMITS.clientLookMs / 10)).toBe('late');
  });

  it('wait only when it is later than it was without repairs', () => {
    delayMs = 4;
    tick();
    delayMs = 7;
    expect(loadAfter(LIMITS.clientLookMs)).toBe('served');
    // What is seen during a repair is not usual.
    tick();
    delayMs = 9;
    expect(loadAfter(LIMITS.clientLookMs)).toBe('late');
  });

  it('wait no longer when there are more of them for long: it is not the repair', () => {
    delayMs = 4;
    for (let i = 1; i < LIMITS.clientUsualLooks; i++)
      expect(loadAfter(LIMITS.clientLookMs)).toBe('late');
    expect(loadAfter(LIMITS.clientLookMs)).toBe('served');
    delayMs = 9;
    expect(loadAfter(LIMITS.clientLookMs)).toBe('late');
  });

  it('are none after a time without repairs, until somebody looks', () => {
    delayMs = 50;
    expect(loadAfter(LIMITS.clientLookMs)).toBe('late');
    tick();
    tick();
    expect(watch.load()).toBe('none');
  });

  it('wait when it is very late, also when it always was', () => {
    delayMs = 100;
    tick();
    expect(loadAfter(LIMITS.clientLookMs)).toBe('late');
  });
});
