import { randomInt } from 'node:crypto';
import { PerformanceObserver } from 'node:perf_hooks';
import v8 from 'node:v8';

/**
 * Heap growth between full garbage collections, as a percentage of live data. V8 itself would
 * choose at most 300. Each process draws its own, so that replicas under one load collect apart.
 */
const GROWING_PERCENT = randomInt(250, 350);
/** Gives even the S3 thread's small heap room for the 32 MiB of dead buffers that start a scavenge. */
export const BULK_GROWING_PERCENT = 600;

/**
 * Makes full garbage collections rare (ADR 0015). A node's live heap is small, so under
 * load V8 would otherwise run several per second, each stalling all requests for tens of milliseconds.
 */
export function tuneHeap(growingPercent = GROWING_PERCENT): void {
  v8.setFlagsFromString(`--heap-growing-percent=${growingPercent}`);
  // From one backlog V8 concludes that requests live long. It then allocates all later ones in the
  // old generation, where they also keep their buffers alive.
  v8.setFlagsFromString('--no-allocation-site-pretenuring');
  // The collections that shrink an idle heap also discard the request path's compiled code.
  v8.setFlagsFromString('--memory-reducer-gc-count=0');
  v8.setFlagsFromString('--no-flush-bytecode');
  // Little survives a scavenge, and on busy cores it would wait for its helper threads.
  v8.setFlagsFromString('--no-parallel-scavenge');
}

/**
 * Gives buffers one limit with the heap, which grows with both (ADR 0015). By itself, V8 collects for
 * every 64 MiB of new buffers, and up to half of those are young ones that a scavenge would free.
 *
 * That limit ends at twice the largest heap, and larger caches would keep V8 collecting. So the
 * choice is made again after each collection.
 */
export function countBuffersWithHeap(): void {
  // The flag is a switch for a change that V8 is still making, and an unknown flag prints an error.
  if (!process.versions.node.startsWith('26.')) return;
  let isOn = false;
  const choose = (): void => {
    const { external_memory: bufferBytes, heap_size_limit: maxBytes } = v8.getHeapStatistics();
    const fits = bufferBytes < maxBytes;
    if (fits === isOn) return;
    isOn = fits;
    v8.setFlagsFromString(`--${fits ? '' : 'no-'}external-memory-accounted-in-global-limit`);
  };
  choose();
  new PerformanceObserver(choose).observe({ entryTypes: ['gc'] });
}
