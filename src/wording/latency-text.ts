import type { LatencyFigures, LatencyView } from '../core/latency/latency-views.js';
import { formatDuration } from '../stdx/duration.js';
import { formatElapsed, UNKNOWN } from '../stdx/figures.js';
import type { Figure } from './figure-columns.js';

export function percentText(share: number): string {
  return `${Math.round(100 * share)}%`;
}

export function headlineOf({ sinceMs, readP99Ms, writeP99Ms, targetMs }: LatencyView): string {
  const part = (kind: string, ms: number | undefined): string =>
    ms === undefined ? `no ${kind}` : `${kind} p99 ${formatDuration(ms)}`;
  const time = sinceMs === 60_000 ? 'minute' : formatElapsed(sinceMs);
  return `last ${time}: ${part('reads', readP99Ms)}, ${part('writes', writeP99Ms)}; the target is ${formatDuration(targetMs)}`;
}

/** The share of all background work, and its largest kind. */
export function backgroundText({ backgroundShare, background: [first] }: LatencyFigures): string {
  return first === undefined || backgroundShare < 0.005
    ? UNKNOWN
    : `${percentText(backgroundShare)} ${first.kind}`;
}

export function stallText({ longestStallMs, longestStallCause }: LatencyFigures): string {
  return longestStallMs === 0 ? UNKNOWN : `${formatDuration(longestStallMs)} ${longestStallCause}`;
}

export const LATENCY_FIGURES = {
  read: ['read', 'READ p99', 'latency', 0, (one) => one.readP99Ms],
  write: ['write', 'WRITE p99', 'latency', 0, (one) => one.writeP99Ms],
  clients: ['clients', 'CLIENTS', 'share', 4, (one) => one.clientShare],
  wait: ['wait', 'WAITS FOR CPU', 'share', 1, (one) => one.cpuWaitShare],
  sync: ['sync', 'SYNC p99', 'latency', 1, (one) => one.syncP99Ms],
  cache: ['cache', 'CACHE', 'share', 5, (one) => one.cacheHitShare],
  gc: ['gc', 'GC', 'share', 6, (one) => one.gcShare],
  paused: ['paused', 'PAUSED', 'share', 6, (one) => one.pausedShare],
} satisfies Record<string, Figure<LatencyFigures>>;
