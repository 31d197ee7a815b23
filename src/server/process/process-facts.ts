import { performance } from 'node:perf_hooks';
import { getHeapStatistics } from 'node:v8';
import type { ProcessFacts } from '../../env/process-facts.js';
import { NANOSECONDS_PER_MS, SAMPLE_MS, watchLoopDelay, type LoopDelays } from './loop-delay.js';

const WINDOW_MS = 60_000;

export function rssBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    // On Linux that needs a descriptor, and a node without one must still report. This is the peak.
    return process.resourceUsage().maxRSS * 1024;
  }
}

/** Runtime statistics of the Node.js process. */
export class NodeProcessFacts implements ProcessFacts {
  readonly pid = process.pid;
  readonly nodeVersion = process.versions.node;
  readonly rssBytes = rssBytes;
  readonly release: string;
  readonly #delay: LoopDelays;
  readonly #recent: LoopDelays;
  #windowStartMs = performance.now();
  #lastP99Ms = 0;

  constructor(release: string, monitorDelay = watchLoopDelay) {
    this.release = release;
    this.#delay = monitorDelay();
    this.#recent = monitorDelay();
  }

  heapBytes(): number {
    return getHeapStatistics().used_heap_size;
  }

  eventLoopDelayP99Ms(): number {
    const p99Ms = lateBy(this.#delay, 99);
    if (performance.now() - this.#windowStartMs > WINDOW_MS) {
      this.#windowStartMs = performance.now();
      this.#delay.reset();
    }
    // Keep the previous value until the new window has a sample.
    if (p99Ms !== undefined) this.#lastP99Ms = p99Ms;
    return this.#lastP99Ms;
  }

  recentLoopDelayMs(): number {
    const delayMs = lateBy(this.#recent, 90) ?? 0;
    this.#recent.reset();
    return delayMs;
  }

  loopBusyMs(): number {
    return performance.eventLoopUtilization().active;
  }

  close(): void {
    this.#delay.disable();
    this.#recent.disable();
  }
}

/**
 * Returns a percentile of event loop delay in ms. The histogram records the time between samples,
 * so this subtracts the interval.
 */
function lateBy(delay: LoopDelays, percent: number): number | undefined {
  if (delay.count === 0) return undefined;
  return Math.max(0, delay.percentile(percent) / NANOSECONDS_PER_MS - SAMPLE_MS);
}
