import { performance } from 'node:perf_hooks';
import type { Clock, Timer } from '../env/clock.js';

/** The real system clock. */
export class SystemClock implements Clock {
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
