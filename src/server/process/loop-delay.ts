import { createHistogram, performance, type Histogram } from 'node:perf_hooks';
import { BEAT_MS } from '../../env/clock.js';
import { SystemClock } from '../../host/system-clock.js';

/** The time between two samples of a loop that has work. Each is a wake-up, as costly as a request's. */
const BUSY_PERIOD_MS = 37;
/** What prom-client's metrics show for a loop without any delay. */
export const SAMPLE_MS = 10;
export const NANOSECONDS_PER_MS = 1e6;
/** A process has work while it uses more than this share of a core, judged over `WINDOW_MS`. */
const IDLE_SHARE = 0.06;
const WINDOW_MS = 800;
const STALL_MS = 50;

/** Each sample is `SAMPLE_MS` plus a delay, in nanoseconds, as with `monitorEventLoopDelay`. */
export type LoopDelays = Histogram & { disable(): void };

const histograms = new Set<ReturnType<typeof createHistogram>>();
let timer: NodeJS.Timeout | undefined;

/**
 * Records how late the event loop runs a timer. All callers share that timer. An idle loop is sampled
 * only when it wakes anyway.
 */
export function watchLoopDelay(): LoopDelays {
  const histogram = createHistogram();
  if (histograms.size === 0) startSampling();
  histograms.add(histogram);
  const disable = (): void => {
    histograms.delete(histogram);
    if (histograms.size === 0) clearTimeout(timer);
  };
  return Object.assign(histogram, { disable });
}

function startSampling(): void {
  const clock = new SystemClock();
  let window = { fromMs: performance.now(), cpuMs: clock.cpuMs(), hadWork: true };
  let dueMs = window.fromMs + BUSY_PERIOD_MS;
  const sample = (): void => {
    const nowMs = performance.now();
    const value = Math.round((SAMPLE_MS + Math.max(0, nowMs - dueMs)) * NANOSECONDS_PER_MS);
    for (const histogram of histograms) histogram.record(value);
    const { fromMs, hadWork } = window;
    if (nowMs - fromMs >= WINDOW_MS) {
      // The loop's own busy time would include the waits for a core, which sampling adds to.
      const cpuMs = clock.cpuMs();
      const share = (cpuMs - window.cpuMs) / (nowMs - fromMs);
      window = { fromMs: nowMs, cpuMs, hadWork: share > IDLE_SHARE };
    }
    // A starved process uses little CPU too, and its delays matter most.
    if (nowMs - dueMs > STALL_MS) window.hadWork = true;
    const delayMs = window.hadWork ? BUSY_PERIOD_MS : clock.sharedDelayMs(BEAT_MS);
    dueMs = nowMs + delayMs;
    timer = hadWork && window.hadWork ? timer?.refresh() : setTimeout(sample, delayMs).unref();
  };
  timer = setTimeout(sample, BUSY_PERIOD_MS).unref();
}
