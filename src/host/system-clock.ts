import { performance } from 'node:perf_hooks';
import { BEAT_MS, type Clock, type Timer } from '../env/clock.js';

/** Node.js fires a timer at once if its delay is longer than these nearly 25 days. */
export const TIMER_MAX_MS = 2 ** 31 - 1;

/** Timers count the whole milliseconds of `hrtime`, which `performance` counts from a later origin. */
const FRACTION_MS = (Number(process.hrtime.bigint()) / 1e6 - performance.now()) % 1;

/** Returns the time until the last beat of this process within `maxMs`. Shorter delays stay as they are. */
export function sharedDelayMs(maxMs: number): number {
  if (maxMs < BEAT_MS) return maxMs;
  // A timer that ran just before its beat must not get the same beat again.
  const delayMs = maxMs - ((Math.floor(performance.now() + FRACTION_MS) + maxMs) % BEAT_MS);
  return delayMs > 2 ? Math.round(delayMs) : maxMs;
}

/** The real system clock. */
export class SystemClock implements Clock {
  readonly sharedDelayMs = sharedDelayMs;

  wallMs(): number {
    return Date.now();
  }

  monotonicMs(): number {
    return performance.now();
  }

  cpuMs(): number {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  }

  after(delayMs: number, run: () => void): Timer {
    if (delayMs > TIMER_MAX_MS) {
      let part = this.after(TIMER_MAX_MS, () => (part = this.after(delayMs - TIMER_MAX_MS, run)));
      return { cancel: () => part.cancel() };
    }
    const timer = setTimeout(run, delayMs);
    return {
      cancel: () => {
        clearTimeout(timer);
      },
    };
  }

  afterReads(run: () => void): void {
    // The event loop runs timers, then reads the sockets, then runs immediates.
    setImmediate(run);
  }

  afterSends(run: () => void): void {
    // Streams pack their frames at the end of this turn, and HTTP/2 writes them in the next.
    setImmediate(() => setImmediate(run));
  }
}
