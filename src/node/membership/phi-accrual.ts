/**
 * Converts to base 10. Phi is -log10 of the probability that a live node stays silent this long.
 */
const LN_10 = 2.3026;
/** Lower bound on the mean heartbeat interval, even if several paths deliver heartbeats faster. */
const LEAST_MEAN_MS = 1_000;
/** After warm-up, the mean has the weight of between WINDOW and 2 x WINDOW - 1 intervals. */
const WINDOW = 32;

/** A constant-size running mean of a node's recent heartbeat intervals. */
export interface ArrivalWindow {
  readonly sumMs: number;
  readonly count: number;
}

export const EMPTY_WINDOW: ArrivalWindow = { sumMs: 0, count: 0 };

/** Adds an interval. When the window is full, the intervals in it lose half their weight. */
export function withInterval(window: ArrivalWindow, intervalMs: number): ArrivalWindow {
  const sumMs = window.sumMs + intervalMs;
  const count = window.count + 1;
  return count < 2 * WINDOW ? { sumMs, count } : { sumMs: sumMs / 2, count: WINDOW };
}

/** Returns the mean interval in ms. One second is both the minimum and the default. */
export function meanIntervalMs(window: ArrivalWindow): number {
  return window.count === 0 ? LEAST_MEAN_MS : Math.max(LEAST_MEAN_MS, window.sumMs / window.count);
}

/**
 * Returns how unlikely a silence of `ageMs` is for a live node: phi = age / (mean interval x ln
 * 10). This simplifies Hayashibara et al. (2004) by assuming exponentially distributed intervals,
 * as Cassandra does.
 */
export function phiOf(window: ArrivalWindow, ageMs: number): number {
  return ageMs / (meanIntervalMs(window) * LN_10);
}

/** Returns the shortest silence that can reach `phi`, at any heartbeat rate. */
export function leastSilenceMs(phi: number): number {
  return phi * LEAST_MEAN_MS * LN_10;
}
