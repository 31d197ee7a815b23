import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { SystemClock } from '../../../src/host/system-clock.js';

const DAY_MS = 86_400_000;

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

it.each([24, 30, 365])('a timer of %i days fires once, on time', (days) => {
  const run = vi.fn();
  new SystemClock().after(days * DAY_MS, run);
  vi.advanceTimersByTime(days * DAY_MS - 1);
  expect(run).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1);
  expect(run).toHaveBeenCalledOnce();
  expect(vi.getTimerCount()).toBe(0);
});

it('an endless timer can be cancelled at any time', () => {
  const timer = new SystemClock().after(Infinity, () => expect.unreachable());
  vi.advanceTimersByTime(100 * DAY_MS);
  timer.cancel();
  expect(vi.getTimerCount()).toBe(0);
});
