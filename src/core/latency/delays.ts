import type { LatencyFigures, SlowCause, StallCause } from './latency-views.js';

interface Percentile {
  readonly targetMs: number;
  readonly p99Ms: number;
}

const STALL_CAUSES: Readonly<Record<string, SlowCause>> = {
  'long turn': 'thread-full',
  collection: 'garbage-collection',
  'full collection': 'garbage-collection',
  'no CPU': 'cpu-shortage',
  paused: 'paused',
  'disk read': 'disk-reads',
} satisfies Record<StallCause, SlowCause>;

/** A wait for a busy thread counts as at most this multiple of the target. Longer ones are stalls. */
const WAIT_MAX = 10;

export function stallCauseOf({ longestStallCause }: LatencyFigures): SlowCause {
  return STALL_CAUSES[longestStallCause] ?? 'paused';
}

/** A request meets a stall in proportion to its length, and then waits for half of it. */
export function stallDelayOf({ longestStallMs, spanMs }: LatencyFigures): number {
  return (longestStallMs / Math.max(1, spanMs)) * (longestStallMs / 2);
}

/** Estimates the mean time that a cause adds to a request that needs the node. It only ranks causes. */
export function delayOf(cause: SlowCause, one: LatencyFigures, percentile: Percentile): number {
  const stallMs = stallCauseOf(one) === cause ? stallDelayOf(one) : 0;
  return Math.max(stallMs, usualDelayOf(cause, one, percentile));
}

function usualDelayOf(cause: SlowCause, one: LatencyFigures, percentile: Percentile): number {
  const { targetMs, p99Ms } = percentile;
  const stalledMs = Math.max(targetMs, one.lagMs / Math.max(0.001, one.stalledShare));
  const waitMs = Math.min(stalledMs, Math.max(targetMs, p99Ms), WAIT_MAX * targetMs);
  const tailMs = Math.max(p99Ms, one.readP99Ms ?? 0, one.writeP99Ms ?? 0) / 2;
  const partOf = (count: number, all: number): number => Math.min(1, count / Math.max(1, all));
  // A slow reply of the disk delays its own request, and those that arrive meanwhile.
  const diskMs = (count: number, all: number, ms: number): number =>
    ms * (partOf(count, all) + partOf(count * ms, one.spanMs) / 2);
  // Background work causes the wait for a core in proportion to its part of the thread's time.
  const workShare = (one.background[0]?.share ?? 0) * (1 - one.cpuWaitShare);
  const workWaitShare = one.cpuWaitShare * Math.min(1, workShare / Math.max(0.01, one.cpuShare));
  switch (cause) {
    case 'paused':
      return one.pausedShare * stalledMs;
    case 'cpu-quota':
      return one.throttledShare * waitMs;
    case 'cpu-steal':
      return one.stolenShare * waitMs;
    case 'garbage-collection':
      return Math.max(one.gcShare, one.stalledShare) * waitMs;
    case 'thread-full':
      return Math.min(1, one.cpuShare + one.cpuWaitShare) * waitMs;
    case 'cpu-shortage':
      return (one.cpuWaitShare - workWaitShare) * waitMs;
    case 'background':
      return (workShare + workWaitShare) * waitMs;
    case 'slow-disk':
      return one.diskStalled ? one.spanMs : diskMs(one.slowSyncs, one.syncs, one.slowSyncMs);
    case 'disk-reads':
      return diskMs(one.slowMisses, one.cacheMisses, one.slowMissMs);
    case 'hot-key':
      return partOf(one.hotOperations, one.reads + one.writes) * tailMs;
    case 'contention':
      return partOf(one.contendedOperations, one.reads + one.writes) * tailMs;
    case 'large-values':
      return partOf(one.largeOperations, one.slowOperations) * tailMs;
    case 'distance':
      return one.remoteReplyMs;
    // A node's own figures do not show these.
    case 'slow-link':
    case 'slow-peer':
    case 'down':
    case 'unreachable':
      return 0;
  }
}
