import { onAbort } from '../stdx/on-abort.js';
import type { Clock } from './clock.js';

/** Resolves after the delay, or as soon as the signal aborts. */
export function pause(
  clock: Pick<Clock, 'after'>,
  delayMs: number,
  signal?: AbortSignal,
): Promise<void> {
  if (signal?.aborted === true) return Promise.resolve();
  return new Promise((resolve) => {
    const timer = clock.after(Math.max(0, delayMs), () => {
      forget?.();
      resolve();
    });
    const forget =
      signal &&
      onAbort(signal, () => {
        timer.cancel();
        resolve();
      });
  });
}
