import { measuredFailures } from '../core/latency/failures.js';
import type { LatencyFigures, LatencyFinding, LatencyView } from '../core/latency/latency-views.js';
import { formatDuration } from '../stdx/duration.js';
import { formatElapsed, UNKNOWN } from '../stdx/figures.js';
import { failedShareText } from './failure-text.js';
import type { Figure } from './figure-columns.js';

export function percentText(share: number): string {
  return `${Math.round(100 * share)}%`;
}

export function headlineOf(view: LatencyView): string {
  const { sinceMs, readP99Ms, writeP99Ms, targetMs, failures } = view;
  const failed = failures ? `${failedShareText(failures.share)} of attempts failed; ` : '';
  const part = (kind: string, ms: number | undefined): string =>
    ms === undefined ? `no ${kind}` : `${kind} p99 ${formatDuration(ms)}`;
  const time = sinceMs === 60_000 ? 'minute' : formatElapsed(sinceMs);
  return `last ${time}: ${failed}${part('reads', readP99Ms)}, ${part('writes', writeP99Ms)}; the target is ${formatDuration(targetMs)}`;
}

/** Returns the findings whose nodes and commands are shown: the first, and the first cause after failures. */
export function mainFindings({ findings }: LatencyView): readonly LatencyFinding[] {
  const cause = findings.findIndex((one) => one.cause !== 'failures');
  return findings.filter((_, at) => at === 0 || at === cause);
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
  failed: [
    'failed',
    'FAILED',
    'share',
    0,
    (one) => measuredFailures([{ node: '', figures: one }]).failures?.share ?? 0,
  ],
  read: ['read', 'READ p99', 'latency', 0, (one) => one.readP99Ms],
  write: ['write', 'WRITE p99', 'latency', 0, (one) => one.writeP99Ms],
  clients: ['clients', 'CLIENTS', 'share', 4, (one) => one.clientShare],
  wait: ['wait', 'WAITS FOR CPU', 'share', 1, (one) => one.cpuWaitShare],
  sync: ['sync', 'SYNC p99', 'latency', 1, (one) => one.syncP99Ms],
  cache: ['cache', 'CACHE', 'share', 5, (one) => one.cacheHitShare],
  gc: ['gc', 'GC', 'share', 6, (one) => one.gcShare],
  paused: ['paused', 'PAUSED', 'share', 6, (one) => one.pausedShare],
} satisfies Record<string, Figure<LatencyFigures>>;
