import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { RepairRequestBody, RepairReply } from '../../core/repair/repair-messages.js';
import type { Clock } from '../../env/clock.js';
import { Semaphore, SemaphoreFull } from '../../stdx/semaphore.js';
import { slowdown } from '../admission/client-pressure.js';
import { REPAIR_LIMITS } from './repair-limits.js';
import type { RepairPace } from './repair-pace.js';
import type { RepairPartner } from './repair-partner.js';

const MIB = 1024 * 1024;

/** Limits for the streams of a plan. Rates are in bytes per second. */
const STREAM_LIMITS = {
  /** The rate between a receiver and one peer: fully throttled, and at most. */
  peer: { min: 2 * MIB, max: 256 * MIB },
  /**
   * The fully throttled rate of a receiver. A joining node serves no reads, and a quorum does not
   * wait for its writes.
   */
  receiverMin: 8 * MIB,
  joinerMin: 32 * MIB,
  /** The rate of a source to all receivers together: under full client pressure, and at most. */
  source: { min: 16 * MIB, max: 256 * MIB },
  /** Pages that a source reads at once, and requests that may wait for their turn. */
  sourcePages: 4,
  sourceWaiting: 64,
  /** Batches in flight to one node, which must fit in its queue for background writes. */
  writes: 3,
  writesWaiting: 4_096,
  /** The least that a record counts for when throttled. Small records cost CPU by their number. */
  throttledRecordBytes: 1024,
  /** A page takes this share of a second, so that clients do not wait behind it. */
  peerPagesPerSecond: 32,
  receiverPagesPerSecond: 128,
} as const;

type Wait = (delayMs: number) => Promise<void>;

/** Unused allowance is kept this long, which makes up for late timers. */
const BURST_MS = 20;
/** A waiter reads the rate again after this long, because an operator may have changed it. */
const RECHECK_MS = 1_000;

/** Lets bytes pass in order of arrival, at a rate that may change at any time. */
class RateLimit {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly rate: () => number;
  #requested = 0;
  #allowed = 0;
  #atMs = -Infinity;

  constructor(clock: Pick<Clock, 'monotonicMs'>, rate: () => number) {
    this.#clock = clock;
    this.rate = rate;
  }

  /** How long `bytes` more would wait. */
  delayMs(bytes: number): number {
    return this.#untilMs(this.#requested + bytes);
  }

  async pass(bytes: number, wait: Wait): Promise<void> {
    this.#untilMs(0);
    const turn = (this.#requested += bytes);
    try {
      for (let ms = this.#untilMs(turn); ms > 0; ms = this.#untilMs(turn))
        await wait(Math.min(Math.ceil(ms), RECHECK_MS));
    } catch (error) {
      // An aborted stream must not delay the next plan.
      this.#allowed += bytes;
      throw error;
    }
  }

  #untilMs(turn: number): number {
    const [nowMs, perMs] = [this.#clock.monotonicMs(), this.rate() / 1000];
    const earned = this.#allowed + (nowMs - this.#atMs) * perMs;
    this.#allowed = Math.min(earned, this.#requested + BURST_MS * perMs);
    this.#atMs = nowMs;
    return (turn - this.#allowed) / perMs;
  }
}

/** The limits on the sources of a bulk copy, by their index among the partners. */
export interface SourcePace {
  /** How long the next page from a source would have to wait. */
  delayMs(place: number): number;
  pageBytes(place: number): number;
  /** Waits until the limits allow these bytes from a source to the partners at `to`. */
  pass(bytes: number, from: number, to: readonly number[]): Promise<void>;
}

/** The pace of one group of ranges, in the terms of `RangeRepairParts`. */
export interface GroupPace {
  readonly pace: (bytes: number) => Promise<void>;
  readonly bulkPace: (bytes: number) => Promise<void>;
  readonly minRecordBytes: () => number;
  readonly sources: SourcePace;
}

export interface StreamPaceParts {
  readonly ownId: NodeId;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** Tracks how far each node's clients and disk need background work to yield. */
  readonly pace: Pick<RepairPace, 'slowest'>;
  /** The operator's limit for this node. */
  readonly limit: () => number;
  readonly isJoining: () => boolean;
}

/**
 * Shares one limit among all streams that this node drives, and one for each peer. A peer that
 * delays its clients slows only the pages that it serves.
 */
export class StreamPace {
  readonly #parts: StreamPaceParts;
  readonly #own: RateLimit;
  readonly #peers = new Map<NodeId, RateLimit>();
  readonly #writes = new Map<NodeId, Semaphore>();

  constructor(parts: StreamPaceParts) {
    const { clock, ownId, limit, isJoining } = parts;
    this.#parts = parts;
    this.#own = new RateLimit(clock, () => {
      const min = isJoining() ? STREAM_LIMITS.joinerMin : STREAM_LIMITS.receiverMin;
      const max = Math.max(limit(), LIMITS.planBytesPerSecond);
      return Math.min(limit(), this.#rateOf(ownId, { min, max }));
    });
  }

  /** Returns the pace of a group with these partners. `wait` rejects if the move is aborted. */
  of(partners: readonly NodeId[], wait: Wait): GroupPace {
    const { ownId, pace } = this.#parts;
    const pass = async (bytes: number, nodeIds: readonly NodeId[]): Promise<void> => {
      const peers = nodeIds.filter((nodeId) => nodeId !== ownId).map((one) => this.#peer(one));
      await Promise.all([this.#own, ...peers].map((limit) => limit.pass(bytes, wait)));
    };
    // Outside a bulk copy, any partner may be the source.
    const passSlowest = (bytes: number): Promise<void> =>
      pass(bytes, [pace.slowest(partners.filter((one) => one !== ownId))?.nodeId ?? ownId]);
    return {
      pace: passSlowest,
      bulkPace: passSlowest,
      minRecordBytes: () =>
        Math.ceil(STREAM_LIMITS.throttledRecordBytes * Math.min(1, 2 * this.#yieldOf(partners))),
      sources: {
        delayMs: (place) => this.#peer(partners[place]!).delayMs(REPAIR_LIMITS.batchBytes),
        pageBytes: (place) => this.#pageBytes(partners[place]!),
        pass: (bytes, from, to) =>
          pass(
            bytes,
            [from, ...to].map((place) => partners[place]!),
          ),
      },
    };
  }

  /** Wraps a partner of a stream so that its requests keep to the limits on memory. */
  limited(nodeId: NodeId, partner: RepairPartner, gainers: readonly NodeId[]): RepairPartner {
    return this.#queued(nodeId, gainers.includes(nodeId) ? partner : this.#paged(nodeId, partner));
  }

  /** Wraps a partner so that all streams together keep few batches in flight to it. */
  #queued(nodeId: NodeId, partner: RepairPartner): RepairPartner {
    const limits = { permits: STREAM_LIMITS.writes, maxWaiting: STREAM_LIMITS.writesWaiting };
    const turns = this.#writes.get(nodeId) ?? new Semaphore(limits);
    this.#writes.set(nodeId, turns);
    const call = (request: RepairRequestBody): Promise<RepairReply> =>
      request.kind === 'apply' ? inTurn(turns, () => partner.call(request)) : partner.call(request);
    return { ...partner, call };
  }

  /**
   * Wraps a source so that a fetch asks for about one page. Fetched records wait for the limit
   * before they are written, and a crash loses them.
   */
  #paged(nodeId: NodeId, partner: RepairPartner): RepairPartner {
    let recordBytes = Infinity;
    const call = async (request: RepairRequestBody): Promise<RepairReply> => {
      if (request.kind !== 'fetch') return await partner.call(request);
      const count = Math.max(1, Math.floor(this.#pageBytes(nodeId) / recordBytes));
      const reply = await partner.call({ ...request, dataKeys: request.dataKeys.slice(0, count) });
      const records = reply.kind === 'fetched' ? reply.records : [];
      const bytes = records.reduce((sum, record) => sum + (record?.length ?? 0), 0);
      if (bytes > 0) recordBytes = bytes / records.length;
      return reply;
    };
    return { ...partner, call };
  }

  #pageBytes(source: NodeId): number {
    const ofPeer = this.#peer(source).rate() / STREAM_LIMITS.peerPagesPerSecond;
    const ofOwn = this.#own.rate() / STREAM_LIMITS.receiverPagesPerSecond;
    return Math.max(REPAIR_LIMITS.minPageBytes, Math.ceil(Math.min(ofPeer, ofOwn)));
  }

  #peer(nodeId: NodeId): RateLimit {
    const known =
      this.#peers.get(nodeId) ??
      new RateLimit(this.#parts.clock, () => this.#rateOf(nodeId, STREAM_LIMITS.peer));
    this.#peers.set(nodeId, known);
    return known;
  }

  /** Squared, so that a node that has just begun to recover is not flooded. */
  #rateOf(nodeId: NodeId, { min, max }: { readonly min: number; readonly max: number }): number {
    const level = 1 - this.#yieldOf([nodeId]);
    return min + (max - min) * level * level;
  }

  /** How far the slowest of the nodes is throttled, from 0 (not at all) to 1 (fully). */
  #yieldOf(nodeIds: readonly NodeId[]): number {
    const { bytesPerSecond: max, minBytesPerSecond: min } = REPAIR_LIMITS;
    const rate = this.#parts.pace.slowest(nodeIds)?.bytesPerSecond ?? max;
    return Math.min(1, Math.max(0, (max - rate) / (max - min)));
  }
}

/** Limits the pages that this node serves to all receivers together. */
export class SourceLimit {
  readonly #clock: Clock;
  readonly #limit: RateLimit;
  readonly #turns = new Semaphore({
    permits: STREAM_LIMITS.sourcePages,
    maxWaiting: STREAM_LIMITS.sourceWaiting,
  });

  /** @param pressure how far background work must yield to this node's clients, from 0 to 1 */
  constructor(clock: Clock, pressure: () => number) {
    const { min, max } = STREAM_LIMITS.source;
    this.#clock = clock;
    this.#limit = new RateLimit(clock, () => max / slowdown(pressure(), max / min));
  }

  /** Reads a page, and returns it when the limit allows. @throws KvError KV_OVERLOADED */
  async serve<Page extends { readonly copies: readonly { readonly record: Uint8Array }[] }>(
    read: () => Promise<Page>,
  ): Promise<Page> {
    return await inTurn(this.#turns, async () => {
      const page = await read();
      const bytes = page.copies.reduce((sum, { record }) => sum + record.length, 0);
      await this.#limit.pass(bytes, (ms) => new Promise((done) => this.#clock.after(ms, done)));
      return page;
    });
  }
}

async function inTurn<T>(turns: Semaphore, work: () => Promise<T>): Promise<T> {
  try {
    await turns.acquire();
  } catch (cause) {
    if (!(cause instanceof SemaphoreFull)) throw cause;
    throw new KvError('KV_OVERLOADED', 'too many streams are waiting for this node', { cause });
  }
  try {
    return await work();
  } finally {
    turns.release();
  }
}
