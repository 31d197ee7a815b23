import { performance } from 'node:perf_hooks';
import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from 'node:timers';
import { runInThisContext } from 'node:vm';

/** Jest gives each test file globals of its own, and may fake them before it loads the library. */
const real = runInThisContext('globalThis') as typeof globalThis;
/** Fake timers replace the class. A program that shifts `now` of the real one means all its clocks. */
const RealDate = real.Date;

/**
 * The clocks and timers that the library found when it was loaded.
 *
 * A program's tests may replace the global ones with fakes, but the nodes keep running in real time.
 * A flush that waited for a fake timer would block its connection for good, and a version from a fake
 * date would be refused as clock skew.
 */
export const realTime = {
  wallMs: (): number => RealDate.now(),
  monotonicMs: performance.now.bind(performance),
  setTimeout,
  clearTimeout,
  setInterval,
  clearInterval,
  setImmediate,
  nextTick: real.process.nextTick.bind(real.process),
};
