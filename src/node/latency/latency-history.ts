import { INDIRECT_REASONS } from '../../core/direct.js';
import { BUCKETS, p99Of, tailOf } from '../../core/latency/buckets.js';
import { faultyReplicas } from '../../core/latency/failures.js';
import {
  LATENCY_LIMITS,
  WORK_KINDS,
  type LatencyWindow,
  type MeasuredWindow,
} from '../../core/latency/latency-views.js';
import type { Member } from '../../core/metadata/cluster-metadata.js';
import { settingOf } from '../../core/settings.js';
import {
  AT,
  TOTALS,
  type ErrorTotals,
  type HistogramName,
  type ReplyTotals,
  type Stall,
  type SumName,
} from '../../measures/latency-meter.js';
import { medianOf } from '../../stdx/median.js';
import { memoize } from '../../stdx/memoize.js';
import { RingBuffer } from '../../stdx/ring-buffer.js';
import type { ContextParts, MetadataService } from '../services.js';

const { periodMs: PERIOD_MS, defaultMs: FINE_MS, historyMs: HISTORY_MS } = LATENCY_LIMITS;
/** A sync may take a millisecond longer for this many bytes before it counts as slow. */
const SYNC_BYTES_PER_MS = 30_000;
/** A disk's reply waits for the main thread too, so it is slow only from this multiple of the lag. */
const LAG_TIMES = 4;

export interface HistoryParts extends ContextParts<'ownId' | 'clock' | 'meter'> {
  readonly metadata: Pick<MetadataService, 'current'>;
  readonly readiness: { isStalled(): boolean };
}

/** The totals of a stretch of time. Its peers are listed by name. */
class Slot {
  readonly totals = new Float32Array(TOTALS);
  peers = new Map<string, ReplyTotals>();
  errors = new Map<string, ErrorTotals>();
  stall: Stall | undefined;
  spanMs = 0;
  endMs = 0;
  /** These two are set when a period ends. */
  lostMs = 0;
  syncMeanMs = 0;

  add(other: Slot): this {
    for (let at = 0; at < TOTALS; at++) this.totals[at]! += other.totals[at]!;
    for (const [name, one] of other.peers) {
      const sum = this.peers.get(name) ?? { replies: 0, totalMs: 0, fastestMs: 0 };
      const replies = sum.replies + one.replies;
      const fastestMs = (sum.fastestMs * sum.replies + one.fastestMs * one.replies) / replies;
      this.peers.set(name, { replies, totalMs: sum.totalMs + one.totalMs, fastestMs });
    }
    for (const [code, one] of other.errors)
      this.errors.set(code, { ...one, count: one.count + (this.errors.get(code)?.count ?? 0) });
    if ((other.stall?.lengthMs ?? 0) > (this.stall?.lengthMs ?? 0)) this.stall = other.stall;
    this.spanMs += other.spanMs;
    this.endMs = other.endMs;
    return this;
  }

  keepPeers(rank: (name: string, totals: ReplyTotals) => number): void {
    if (this.peers.size <= LATENCY_LIMITS.peers) return;
    const ranked = [...this.peers].sort((a, b) => rank(...b) - rank(...a));
    this.peers = new Map(ranked.slice(0, LATENCY_LIMITS.peers));
  }

  sum(name: SumName): number {
    return Math.max(0, this.totals[AT[name]]!);
  }

  share(name: SumName): number {
    return Math.min(1, this.sum(name) / Math.max(1, this.spanMs));
  }

  buckets(name: HistogramName): readonly number[] {
    const counts = this.totals.subarray(AT[name], AT[name] + BUCKETS);
    return Array.from(counts.subarray(0, counts.findLastIndex((count) => count > 0) + 1));
  }
}

const membersById = memoize(
  (members: readonly Member[]) => new Map(members.map((one) => [one.nodeId, one])),
);

/** Keeps the meter's totals for each second of the last minute, and each 10 seconds of the last hour. */
export class LatencyHistory {
  readonly #parts: HistoryParts;
  readonly #seconds = new RingBuffer<Slot>((1.25 * FINE_MS) / 1000);
  readonly #periods = new RingBuffer<Slot>(HISTORY_MS / PERIOD_MS + 1);
  /** Ranking peers by their earlier replies keeps one unlucky second from selecting itself. */
  readonly #earlierMeanMs = new Map<string, number>();
  #open = new Slot();
  #period = 0;
  #drainedMs: number;

  constructor(parts: HistoryParts) {
    this.#parts = parts;
    this.#drainedMs = parts.clock.monotonicMs();
  }

  get targetMs(): number {
    return settingOf(this.#parts.metadata.current()?.metadata.settings, 'latency-target');
  }

  get undrainedMs(): number {
    return this.#parts.clock.monotonicMs() - this.#drainedMs;
  }

  /** Moves the meter's totals into the history. */
  drain(): void {
    const { clock, meter } = this.#parts;
    const slot = this.#current();
    const earlier = this.#earlierMeanMs;
    const all = slot.peers;
    slot.keepPeers((name) => earlier.get(name) ?? 0);
    if (earlier.size > this.#members().size) earlier.clear();
    for (const [name, { replies, totalMs }] of all)
      earlier.set(name, ((earlier.get(name) ?? 0) + totalMs / replies) / 2);
    meter.totals.fill(0);
    meter.peers.clear();
    meter.errors.clear();
    meter.longestStall = undefined;
    this.#drainedMs = slot.endMs;
    this.#seconds.push(slot);
    this.#open.add(slot);
    // Periods follow the wall clock, so that those of all nodes cover the same time.
    const period = Math.floor(clock.wallMs() / PERIOD_MS);
    if (period === this.#period) return;
    this.#period = period;
    this.#periods.push(this.#summarised(this.#open));
    this.#open = new Slot();
  }

  measure({ fromAgeMs, toAgeMs }: LatencyWindow): MeasuredWindow {
    const current = this.#current();
    const fromMs = current.endMs - fromAgeMs;
    const toMs = current.endMs - toAgeMs;
    const isInside = ({ endMs, spanMs }: Slot): boolean =>
      Math.min(endMs, toMs) - Math.max(endMs - spanMs, fromMs) >=
      Math.min(spanMs, toMs - fromMs) / 2;
    const periods = this.#periods.toArray();
    const slots = fromAgeMs <= FINE_MS ? this.#seconds.toArray() : [...periods, this.#open];
    const all = [...slots, current].filter(isInside).reduce((sum, one) => sum.add(one), new Slot());
    const worst = periods.filter(isInside).reduce((a, b) => (b.lostMs > a.lostMs ? b : a), current);
    const syncTimes = periods.map(({ syncMeanMs }) => syncMeanMs).filter((ms) => ms > 0);
    all.keepPeers((_, { totalMs }) => totalMs);
    return {
      figures: {
        spanMs: all.spanMs,
        ...operationFigures(all, this.targetMs),
        ...threadFigures(all),
        ...diskFigures(all, this.targetMs),
        errors: [...all.errors].map(([code, { count, atMs, replicas }]) => ({
          code,
          count,
          perSecond: (1000 * count) / Math.max(1, all.spanMs),
          ageMs: current.endMs - atMs,
          replicas: faultyReplicas(replicas),
        })),
        longestStallAgeMs: all.stall && current.endMs - all.stall.endMs,
        usualSyncMs: syncTimes.length === 0 ? undefined : medianOf(syncTimes),
        diskStalled: toAgeMs === 0 && this.#parts.readiness.isStalled(),
      },
      readBuckets: all.buckets('reads'),
      writeBuckets: all.buckets('writes'),
      worstAgeMs: current.endMs - worst.endMs,
      worstLostMs: worst.lostMs,
    };
  }

  #summarised(period: Slot): Slot {
    period.keepPeers((_, { totalMs }) => totalMs);
    period.syncMeanMs = tailOf(period.buckets('syncs')).meanMs;
    period.lostMs = period.sum('stalledMs');
    for (const name of ['reads', 'writes', 'syncs', 'misses'] as const) {
      const { count, meanMs } = tailOf(period.buckets(name), this.targetMs);
      period.lostMs += count * meanMs;
    }
    return period;
  }

  #members(): ReadonlyMap<string, Member> {
    return membersById(this.#parts.metadata.current()?.metadata.members ?? []);
  }

  /** Copies the totals that have not been drained. */
  #current(): Slot {
    const { clock, meter, ownId } = this.#parts;
    const members = this.#members();
    const slot = new Slot();
    slot.totals.set(meter.totals);
    slot.errors = new Map(meter.errors);
    slot.stall = meter.longestStall;
    slot.endMs = clock.monotonicMs();
    slot.spanMs = slot.endMs - this.#drainedMs;
    for (const [nodeId, totals] of meter.peers) {
      const member = members.get(nodeId);
      if (member === undefined) continue;
      if (member.dc === members.get(ownId)?.dc) slot.peers.set(member.name, totals);
      else {
        slot.totals[AT.remoteReplies]! += totals.replies;
        slot.totals[AT.remoteMs]! += totals.totalMs;
      }
    }
    return slot;
  }
}

function operationFigures(slot: Slot, targetMs: number) {
  const reads = slot.buckets('reads');
  const writes = slot.buckets('writes');
  return {
    reads: tailOf(reads).count,
    writes: tailOf(writes).count,
    readP99Ms: p99Of([reads]),
    writeP99Ms: p99Of([writes]),
    slowOperations: tailOf(reads, targetMs).count + tailOf(writes, targetMs).count,
    directOperations: slot.sum('direct'),
    indirect: INDIRECT_REASONS.map((reason) => ({
      reason,
      operations: slot.sum(`indirect ${reason}`),
    })).filter(({ operations }) => operations > 0),
    hotOperations: slot.sum('hot'),
    contendedOperations: slot.sum('contended'),
    largeOperations: slot.sum('large'),
    largeBytes: slot.sum('largeBytes'),
    peers: [...slot.peers].map(([node, { replies, totalMs, fastestMs }]) => ({
      node,
      replies,
      meanMs: totalMs / replies,
      fastestMs,
    })),
    remoteReplyMs: slot.sum('remoteMs') / Math.max(1, slot.sum('remoteReplies')),
  };
}

function threadFigures(slot: Slot) {
  const background = WORK_KINDS.map((kind) => ({ kind, share: slot.share(kind) }))
    .filter(({ share }) => share >= 0.001)
    .sort((a, b) => b.share - a.share);
  const freeShare = background.reduce((free, { share }) => free * (1 - share), 1);
  const cpuShare = slot.share('cpuMs');
  const gcShare = slot.share('gcMs');
  const throttledShare = slot.share('throttledMs');
  const stolenShare = slot.share('stolenMs');
  return {
    cpuShare,
    clientShare: Math.max(0, cpuShare - gcShare) * freeShare,
    gcShare,
    helperShare: slot.sum('helperMs') / Math.max(1, slot.spanMs),
    cpuWaitShare: Math.min(1, slot.share('waitMs') + throttledShare + stolenShare),
    throttledShare,
    stolenShare,
    pausedShare: slot.share('pausedMs'),
    longTurnShare: slot.share('longTurnMs'),
    stalledShare: slot.share('stalledMs'),
    lagMs: lagMsOf(slot),
    longestStallMs: slot.stall?.lengthMs ?? 0,
    longestStallCause: slot.stall?.cause ?? '',
    backgroundShare: 1 - freeShare,
    background,
  };
}

function diskFigures(slot: Slot, targetMs: number) {
  const syncs = slot.buckets('syncs');
  const misses = slot.buckets('misses');
  const hits = slot.sum('hits');
  const allSyncs = tailOf(syncs);
  const cacheMisses = tailOf(misses).count;
  const slowMs = Math.max(targetMs / 2, LAG_TIMES * lagMsOf(slot));
  const transferMs = slot.sum('syncBytes') / Math.max(1, allSyncs.count) / SYNC_BYTES_PER_MS;
  const slowSyncs = tailOf(syncs, slowMs + transferMs);
  const slowMisses = tailOf(misses, slowMs);
  return {
    syncs: allSyncs.count,
    syncMeanMs: allSyncs.meanMs,
    syncP99Ms: p99Of([syncs]),
    slowSyncs: slowSyncs.count,
    slowSyncMs: slowSyncs.meanMs,
    cacheHitShare: hits + cacheMisses === 0 ? undefined : hits / (hits + cacheMisses),
    cacheMisses,
    slowMisses: slowMisses.count,
    slowMissMs: slowMisses.meanMs,
  };
}

function lagMsOf(slot: Slot): number {
  return slot.sum('lagArea') / Math.max(1, slot.spanMs);
}
