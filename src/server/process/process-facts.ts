import { createHistogram, performance } from 'node:perf_hooks';
import { getHeapStatistics } from 'node:v8';
import type { ProcessFacts } from '../../env/process-facts.js';
import type { ThreadSampler } from '../../measures/thread-sampler.js';

const WINDOW_MS = 60_000;
const NANOSECONDS_PER_MS = 1e6;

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
  readonly #delays = createHistogram();
  #windowStartMs = performance.now();
  #lastP99Ms = 0;

  constructor(release: string, sampler: Pick<ThreadSampler, 'onDelay'>) {
    this.release = release;
    // A histogram takes only positive integers.
    sampler.onDelay((delayMs) => this.#delays.record(Math.ceil(delayMs * NANOSECONDS_PER_MS) || 1));
  }

  heapBytes(): number {
    return getHeapStatistics().used_heap_size;
  }

  eventLoopDelayP99Ms(): number {
    // Keep the previous value until the new window has a sample.
    if (this.#delays.count > 0) this.#lastP99Ms = this.#delays.percentile(99) / NANOSECONDS_PER_MS;
    if (performance.now() - this.#windowStartMs > WINDOW_MS) {
      this.#windowStartMs = performance.now();
      this.#delays.reset();
    }
    return this.#lastP99Ms;
  }

  loopBusyMs(): number {
    return performance.eventLoopUtilization().active;
  }
}
