import { expect, it, onTestFinished, vi } from 'vitest';
import { realTime } from '../../../src/rpc/real-time.js';

it('follows a program that shifts Date.now after it has loaded the library', () => {
  vi.spyOn(Date, 'now').mockReturnValue(7);
  expect(realTime.wallMs()).toBe(7);
});

it('ignores the date of fake timers', () => {
  const beforeMs = Date.now();
  vi.useFakeTimers({ now: 7 });
  onTestFinished(() => void vi.useRealTimers());
  expect(realTime.wallMs()).toBeGreaterThanOrEqual(beforeMs);
});
