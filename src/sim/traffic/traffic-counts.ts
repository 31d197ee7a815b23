import type { HistoryOperation } from '../workload/history.js';

/** How much of a run exercised routers and hot keys. */
export interface TrafficCounts {
  readonly routerFaults: number;
  /** Writes that succeeded because another was replicated in their place. */
  readonly mergedWrites: number;
  /** Reads with `maxStaleMs` that a copy answered. */
  readonly cacheHits: number;
}

export function trafficCounts(
  history: readonly HistoryOperation[],
  routerFaults: number,
): TrafficCounts {
  let mergedWrites = 0;
  let cacheHits = 0;
  for (const { end } of history) {
    if (end?.result.kind === 'written' && end.result.overwrittenBy !== undefined) mergedWrites += 1;
    if (end?.result.kind === 'read' && (end.result.ageMs ?? 0) > 0) cacheHits += 1;
  }
  return { routerFaults, mergedWrites, cacheHits };
}
