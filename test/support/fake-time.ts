import { onTestFinished, vi } from 'vitest';
import { realTime } from '../../src/rpc/real-time.js';

/** Fakes the global timers until the test ends, and makes the library use them too. */
export function fakeLibraryTime(options?: Parameters<typeof vi.useFakeTimers>[0]): void {
  const real = { ...realTime };
  vi.useFakeTimers(options);
  Object.assign(realTime, { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate });
  realTime.wallMs = () => Date.now();
  realTime.monotonicMs = () => performance.now();
  onTestFinished(() => {
    Object.assign(realTime, real);
    vi.useRealTimers();
  });
}
