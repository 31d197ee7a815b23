import { INDIRECT_REASONS, type IndirectReason } from '../core/direct.js';
import type { KvError, ReplicaReport } from '../core/errors.js';
import { bucketOf, BUCKETS } from '../core/latency/buckets.js';
import { faultyReplicas, isAnswer, type ErrorCount } from '../core/latency/failures.js';
import {
  LATENCY_LIMITS,
  WORK_KINDS,
  type StallCause,
  type WorkKind,
} from '../core/latency/latency-views.js';
import type { Clock } from '../env/clock.js';
import { Rate } from '../stdx/rate.js';
import { RingBuffer } from '../stdx/ring-buffer.js';

const SUMS = [
  ...['hot', 'contended', 'large', 'largeBytes', 'syncBytes', 'hits', 'remoteReplies', 'remoteMs'],
  ...['cpuMs', 'helperMs', 'gcMs', 'waitMs', 'throttledMs', 'stolenMs', 'pausedMs'],
  ...['longTurnMs', 'stalledMs', 'lagArea'],
  ...WORK_KINDS,
  // `coordinated` relies on this order.
  'direct',
  ...INDIRECT_REASONS.map((reason) => `indirect ${reason}` as const),
] as const;
const HISTOGRAMS = ['reads', 'writes', 'syncs', 'misses'] as const;

export type SumName = (typeof SUMS)[number];
export type HistogramName = (typeof HISTOGRAMS)[number];

/** Where each sum and histogram starts in an array of totals. Totals of two times simply add up. */
export const AT = Object.fromEntries([
  ...SUMS.map((name, at) => [name, at]),
  ...HISTOGRAMS.map((name, at) => [name, SUMS.length + at * BUCKETS]),
]) as Readonly<Record<SumName | HistogramName, number>>;
export const TOTALS = SUMS.length + HISTOGRAMS.length * BUCKETS;

/** A time in which the main thread answered nothing. It ended at a monotonic time. */
export interface Stall {
  readonly endMs: number;
  readonly lengthMs: number;
  readonly cause: StallCause;
}

export interface ReplyTotals {
  replies: number;
  totalMs: number;
  fastestMs: number;
}

/** The attempts that ended with one error, and the monotonic time and the replicas of the latest. */
export interface ErrorTotals {
  readonly count: number;
  readonly atMs: number;
  readonly replicas: readonly ReplicaReport[];
}

/** The window of a status, as for its reads and writes. */
const RECENT = { windowMs: 5_000, slots: 10 };
const STALLS_KEPT = 32;
/** The input that arrived during a stall is read within this time after it. */
const BACKLOG_MS = 3;

/** Counts where a process's time goes. Requests pay a few additions; the node's history drains it. */
export class LatencyMeter {
  /** These four cover the time since the history last drained them. */
  readonly totals = new Float64Array(TOTALS);
  readonly peers = new Map<string, ReplyTotals>();
  readonly errors = new Map<string, ErrorTotals>();
  longestStall: Stall | undefined = undefined;
  /** Totals since startup. `blockedMs` is the time of the reads that held the main thread. */
  readonly lifetime = { operations: 0, operationMs: 0, syncs: 0, syncMs: 0, blockedMs: 0 };
  readonly stalls = new RingBuffer<Stall>(STALLS_KEPT);
  #latestStall: Stall | undefined = undefined;
  /** Requests since the thread watch last took the count. */
  requests = 0;
  /** Called at the next request, and then forgotten. */
  onRequest: (() => void) | undefined = undefined;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #tail = { count: 0, slow: 0, slowMs: Infinity };
  readonly #workedUntilMs = new Map<WorkKind, number>();
  readonly #recent = new Map<string, { readonly rate: Rate; readonly latest: ErrorTotals }>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Notes that the node has requests, as a coordinator or as a replica. */
  requested(): void {
    const { onRequest } = this;
    this.requests += 1;
    if (onRequest === undefined) return;
    this.onRequest = undefined;
    onRequest();
  }

  add(name: SumName, amount = 1): void {
    this.totals[AT[name]]! += amount;
  }

  /** Counts a client's operation whose outcome `isTraffic`. */
  operated(isWrite: boolean, tookMs: number, sizeBytes: number): void {
    this.requested();
    this.totals[(isWrite ? AT.writes : AT.reads) + bucketOf(tookMs)]! += 1;
    this.lifetime.operations += 1;
    this.lifetime.operationMs += tookMs;
    this.waited(tookMs);
    if (sizeBytes < LATENCY_LIMITS.largeValueBytes) return;
    this.add('large');
    this.add('largeBytes', sizeBytes);
  }

  /** Counts a time that a request has taken, or that one would have waited for the thread. */
  waited(ms: number): void {
    this.#tail.count += 1;
    if (ms > this.#tail.slowMs) this.#tail.slow += 1;
  }

  /** Returns those counts since the last call. From now on, a time above `slowMs` is slow. */
  takeTail(slowMs: number): { readonly count: number; readonly slow: number } {
    const tail = this.#tail;
    this.#tail = { count: 0, slow: 0, slowMs };
    return tail;
  }

  /** Counts the error with which a client's attempt ended. A timeout also goes to `operated`. */
  failed({ code, replicas }: KvError): void {
    if (isAnswer(code)) return;
    this.requested();
    const atMs = this.#clock.monotonicMs();
    const latest = { count: (this.errors.get(code)?.count ?? 0) + 1, atMs, replicas };
    const rate = this.#recent.get(code)?.rate ?? new Rate(atMs - RECENT.windowMs, RECENT);
    rate.add(atMs);
    this.errors.set(code, latest);
    this.#recent.set(code, { rate, latest });
  }

  /** Returns the errors of the last 5 seconds, if there were any. */
  recentErrors(): { readonly counts: readonly ErrorCount[] } | undefined {
    const nowMs = this.#clock.monotonicMs();
    const counts = [...this.#recent]
      .map(([code, { rate, latest }]) => ({
        code,
        count: rate.count(nowMs),
        perSecond: rate.perSecond(nowMs),
        ageMs: nowMs - latest.atMs,
        replicas: faultyReplicas(latest.replicas),
      }))
      .filter(({ count }) => count > 0);
    return counts.length === 0 ? undefined : { counts };
  }

  /** Counts an operation that needed a coordinator. */
  coordinated(reason: IndirectReason): void {
    this.totals[AT.direct + 1 + INDIRECT_REASONS.indexOf(reason)]! += 1;
  }

  replied(nodeId: string, tookMs: number): void {
    const peer = this.peers.get(nodeId);
    if (peer === undefined)
      this.peers.set(nodeId, { replies: 1, totalMs: tookMs, fastestMs: tookMs });
    else {
      peer.replies += 1;
      peer.totalMs += tookMs;
      peer.fastestMs = Math.min(peer.fastestMs, tookMs);
    }
  }

  synced(tookMs: number, sizeBytes: number): void {
    this.totals[AT.syncs + bucketOf(tookMs)]! += 1;
    this.totals[AT.syncBytes]! += sizeBytes;
    this.lifetime.syncs += 1;
    this.lifetime.syncMs += tookMs;
  }

  /** Counts a read that the record cache could not answer, and that ends now. */
  missed(startMs: number, hasBlocked: boolean): void {
    const tookMs = this.#clock.monotonicMs() - startMs;
    this.totals[AT.misses + bucketOf(tookMs)]! += 1;
    // A faster read came from the page cache, and is ordinary work.
    if (hasBlocked && tookMs >= 1) this.lifetime.blockedMs += tookMs;
  }

  /** Counts a step of background work that ends now. Steps of one kind that overlap count once. */
  worked(kind: WorkKind, startMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    this.add(kind, nowMs - Math.max(startMs, this.#workedUntilMs.get(kind) ?? startMs));
    this.#workedUntilMs.set(kind, nowMs);
  }

  /** Runs a step of background work, and counts it however it ends, if it took `minMs`. */
  work<T>(kind: WorkKind, step: () => Promise<T>, minMs = 0): Promise<T> {
    const startMs = this.#clock.monotonicMs();
    const count = (): void => {
      if (this.#clock.monotonicMs() - startMs >= minMs) this.worked(kind, startMs);
    };
    const result = step();
    result.then(count, count);
    return result;
  }

  /** Returns the length of a stall that has only just ended, so that its input is still read, or 0. */
  endedStallMs(nowMs: number): number {
    const stall = this.#latestStall;
    return stall !== undefined && nowMs - stall.endMs < BACKLOG_MS ? stall.lengthMs : 0;
  }

  stalled(stall: Stall): void {
    this.stalls.push(stall);
    this.#latestStall = stall;
    if (stall.lengthMs > (this.longestStall?.lengthMs ?? 0)) this.longestStall = stall;
  }
}
