import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';

/**
 * Converts to base 10. Phi is -log10 of the probability that a live node stays silent this long.
 */
const LN_10 = 2.3026;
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

/**
 * Returns the mean interval in ms. It is at least the gossip interval, even if several paths deliver
 * heartbeats faster.
 */
export function meanIntervalMs(
  window: ArrivalWindow,
  gossipMs: number = GOSSIP_LIMITS.intervalMs,
): number {
  return window.count === 0 ? gossipMs : Math.max(gossipMs, window.sumMs / window.count);
}

/**
 * Returns how unlikely a silence of `ageMs` is for a live node: phi = age / (mean interval x ln
 * 10). This simplifies Hayashibara et al. (2004) by assuming exponentially distributed intervals,
 * as Cassandra does.
 */
export function phiOf(
  window: ArrivalWindow,
  ageMs: number,
  gossipMs: number = GOSSIP_LIMITS.intervalMs,
): number {
  return ageMs / (meanIntervalMs(window, gossipMs) * LN_10);
}

/** Returns the shortest silence that can reach `phi`, at any heartbeat rate. */
export function minSilenceMs(phi: number, gossipMs: number = GOSSIP_LIMITS.intervalMs): number {
  return phi * gossipMs * LN_10;
}
