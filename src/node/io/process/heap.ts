import v8 from 'node:v8';

/**
 * Heap growth between full garbage collections, as a percentage of live data. This is the most that
 * V8 would choose itself.
 */
const GROWING_PERCENT = 300;

/**
 * Lets the heap grow further between full garbage collections (ADR 0015). A node's live heap
 * is small, so under load V8 would otherwise run several per second, each stalling all requests for
 * tens of milliseconds.
 */
export function letHeapGrow(): void {
  v8.setFlagsFromString(`--heap-growing-percent=${GROWING_PERCENT}`);
}
