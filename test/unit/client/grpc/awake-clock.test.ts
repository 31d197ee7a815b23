import { beforeEach, expect, it, vi } from 'vitest';
import { awakeClock } from '../../../../src/client/grpc/awake-clock.js';
import { fakeLibraryTime } from '../../../support/fake-time.js';

let stalledMs: number;

beforeEach(() => {
  fakeLibraryTime();
  stalledMs = 0;
  const startMs = Date.now();
  vi.spyOn(performance, 'now').mockImplementation(() => Date.now() - startMs + stalledMs);
});

it('does not count a stall, for the time or for a timer', () => {
  const clock = awakeClock();
  const run = vi.fn();
  clock.after(100, run);
  stalledMs += 3_600_000;
  expect(clock.monotonicMs()).toBe(0);
  vi.advanceTimersByTime(100);
  expect(run).not.toHaveBeenCalled();
  vi.advanceTimersByTime(100);
  expect(run).toHaveBeenCalledOnce();
});

it('still reaches a timeout in a process that is always busy', () => {
  const clock = awakeClock();
  const run = vi.fn();
  clock.after(5_000, run);
  for (let turn = 0; turn < 25; turn++) {
    stalledMs += 1_000;
    vi.advanceTimersByTime(50);
  }
  expect(clock.monotonicMs()).toBeGreaterThan(5_000);
});

it('keeps no timer while it is not in use, and counts that time', () => {
  const clock = awakeClock();
  clock.after(Infinity, vi.fn()).cancel();
  vi.advanceTimersByTime(1_000);
  expect(vi.getTimerCount()).toBe(0);
  expect(clock.monotonicMs()).toBe(1_000);
});
