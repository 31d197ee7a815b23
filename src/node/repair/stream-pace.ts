import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { PACE } from '../../core/pace-limits.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { RepairRequestBody, RepairReply } from '../../core/repair/repair-messages.js';
import { Pacer, type PacerEnv } from '../../env/pacer.js';
import { Semaphore } from '../../stdx/semaphore.js';
import type { RepairPace } from './repair-pace.js';
import type { RepairPartner } from './repair-partner.js';

/** Ends the waits of a repair. `checkpoint` throws once the signal has aborted. */
interface Abort {
  readonly signal: AbortSignal;
  readonly checkpoint: () => void;
}

/** The limits on the sources of a bulk copy, by their index among the partners. */
export interface SourcePace {
  /** How long the next page from a source would have to wait. */
  delayMs(partnerIndex: number): number;
  pageBytes(partnerIndex: number): number;
  /** Waits until the limits allow these bytes from a source to the partners at `to`. */
  pass(bytes: number, from: number, to: readonly number[]): Promise<void>;
}

/** The pace of one group of ranges, in the terms of `RangeRepairParts`. */
export interface GroupPace {
  readonly pace: (bytes: number) => Promise<void>;
  readonly bulkPace: (bytes: number) => Promise<void>;
  readonly minRecordBytes: () => number;
  readonly pageBytes: () => number;
  readonly fetchBytes: (holder: number) => number;
  readonly sources?: SourcePace;
}

export interface StreamPaceParts extends PacerEnv {
  readonly ownId: NodeId;
  /** Tracks how far each node's clients and disk need background work to yield. */
  readonly pace: Pick<RepairPace, 'slowest' | 'isAnyBusy'>;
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
  readonly #own: Pacer;
  readonly #peers = new Map<NodeId, Pacer>();
  readonly #writes = new Map<NodeId, Semaphore>();
  readonly #backlog = new PageBacklog();

  constructor(parts: StreamPaceParts) {
    const { ownId, limit, isJoining } = parts;
    this.#parts = parts;
    this.#own = this.#newPacer(() => {
      const min = isJoining() ? PACE.stream.joinerMin : PACE.stream.receiverMin;
      const max = Math.max(limit(), LIMITS.planBytesPerSecond);
      return Math.min(limit(), this.#rateOf(ownId, { min, max }));
    });
  }

  /** Returns the pace of a repair outside a plan: the share of `max` that its owners allow. */
  ofRepair(
    owners: readonly NodeId[],
    max: { readonly rate: number; readonly bulkRate: () => number; readonly isFar: boolean },
    abort: Abort,
  ): GroupPace {
    const { pace, clients } = this.#parts;
    const share = (): number => (pace.slowest(owners)?.bytesPerSecond ?? 0) / PACE.repair.max;
    const single = this.#newPacer(() => max.rate * share());
    const bulk = this.#newPacer(() => max.bulkRate() * share());
    const isBusy = (): boolean => pace.isAnyBusy(owners) || (clients?.()?.pressure ?? 0) > 0;
    // Small pages would starve a repair between data centres.
    const fetchBytes = (): number =>
      !max.isFar && isBusy() ? PACE.repair.busyPageBytes : Infinity;
    return {
      pace: (bytes) => passAll([single], bytes, abort),
      bulkPace: (bytes) => passAll([bulk], bytes, abort),
      minRecordBytes: () => Math.ceil(PACE.recordBytes.repair * Math.min(1, 2 * (1 - share()))),
      pageBytes: () => pageOf(bulk, fetchBytes()),
      fetchBytes,
    };
  }

  /** Returns the pace of a plan's group with these partners. */
  of(partners: readonly NodeId[], abort: Abort): GroupPace {
    const { ownId, pace } = this.#parts;
    const pass = async (bytes: number, nodeIds: readonly NodeId[]): Promise<void> => {
      const peers = nodeIds.filter((nodeId) => nodeId !== ownId).map((one) => this.#pacerOf(one));
      await passAll([this.#own, ...peers], bytes, abort);
    };
    // Outside a bulk copy, any partner may be the source.
    const passSlowest = (bytes: number): Promise<void> =>
      pass(bytes, [pace.slowest(partners.filter((one) => one !== ownId))?.nodeId ?? ownId]);
    const pageBytes = (partnerIndex = 0): number =>
      pageOf(
        this.#pacerOf(partners[partnerIndex]!),
        this.#own.rate() / PACE.pages.receiverPerSecond,
      );
    return {
      pageBytes,
      fetchBytes: pageBytes,
      pace: passSlowest,
      bulkPace: passSlowest,
      minRecordBytes: () =>
        Math.ceil(PACE.recordBytes.stream * Math.min(1, 2 * this.#yieldOf(partners))),
      sources: {
        delayMs: (partnerIndex) =>
          this.#pacerOf(partners[partnerIndex]!).delayMs(REPAIR_LIMITS.batchBytes),
        pageBytes,
        pass: async (bytes, from, to) => {
          const nodeIds = [from, ...to].map((partnerIndex) => partners[partnerIndex]!);
          await pass(bytes, nodeIds);
          await this.#backlog.shortened();
        },
      },
    };
  }

  /** Wraps a partner so that all streams together keep few batches in flight to it. */
  queueWrites(nodeId: NodeId, partner: RepairPartner): RepairPartner {
    const turns = this.#writes.get(nodeId) ?? new Semaphore(REPAIR_LIMITS.streamWrites);
    this.#writes.set(nodeId, turns);
    const call = (request: RepairRequestBody): Promise<RepairReply> => {
      if (request.kind !== 'apply') return partner.call(request);
      const written = turns.run(() => partner.call(request), full);
      return nodeId === this.#parts.ownId ? this.#backlog.hold(written) : written;
    };
    return { ...partner, call };
  }

  /**
   * Creates a pacer that does not yield to clients itself. Its rate follows the nodes' replies,
   * which already allow for their clients.
   */
  #newPacer(rate: () => number): Pacer {
    const { clock } = this.#parts;
    return new Pacer({ clock }, () => ({ bytesPerSecond: rate(), burstMs: PACE.stream.burstMs }));
  }

  #pacerOf(nodeId: NodeId): Pacer {
    const known =
      this.#peers.get(nodeId) ?? this.#newPacer(() => this.#rateOf(nodeId, PACE.stream));
    this.#peers.set(nodeId, known);
    return known;
  }

  /**
   * Returns a node's rate between `min` and `max`. It rises with the square of the node's headroom,
   * so that a node that has just begun to recover is not flooded.
   */
  #rateOf(nodeId: NodeId, { min, max }: { readonly min: number; readonly max: number }): number {
    const level = 1 - this.#yieldOf([nodeId]);
    return min + (max - min) * level * level;
  }

  /** How far the slowest of the nodes is throttled, from 0 (not at all) to 1 (fully). */
  #yieldOf(nodeIds: readonly NodeId[]): number {
    const { min, max } = PACE.repair;
    const rate = this.#parts.pace.slowest(nodeIds)?.bytesPerSecond ?? max;
    return Math.min(1, Math.max(0, (max - rate) / (max - min)));
  }
}

/**
 * Delays further pages while this node has not stored the earlier ones. Pages that wait in memory
 * outlive two scavenges, and every 64 MiB of them then cause a full garbage collection.
 */
class PageBacklog {
  #pages = 0;
  readonly #waiting: (() => void)[] = [];

  /** Counts a page until its write has ended. Each write has a deadline, which bounds the waits. */
  async hold<T>(written: Promise<T>): Promise<T> {
    this.#pages += 1;
    try {
      return await written;
    } finally {
      this.#pages -= 1;
      // A store without work is not the limit, so all streams go on.
      const count = this.#pages === 0 ? Infinity : Number(this.#isShort());
      for (const resume of this.#waiting.splice(0, count)) resume();
    }
  }

  async shortened(): Promise<void> {
    if (!this.#isShort()) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  #isShort(): boolean {
    return this.#pages <= REPAIR_LIMITS.streamWrites.permits;
  }
}

/** Limits the pages that this node serves to all receivers together. */
export class SourceLimit {
  readonly #limit: Pacer;
  readonly #turns = new Semaphore(REPAIR_LIMITS.sourcePages);

  constructor(env: PacerEnv) {
    this.#limit = new Pacer(env, PACE.source);
  }

  /** Reads a page, and returns it when the limit allows. @throws KvError KV_OVERLOADED */
  async serve<Page extends { readonly copies: readonly { readonly record: Uint8Array }[] }>(
    read: () => Promise<Page>,
  ): Promise<Page> {
    return await this.#turns.run(async () => {
      const page = await read();
      await this.#limit.pass(page.copies.reduce((sum, { record }) => sum + record.length, 0));
      return page;
    }, full);
  }
}

async function passAll(pacers: readonly Pacer[], bytes: number, abort: Abort): Promise<void> {
  await Promise.all(pacers.map((pacer) => pacer.pass(bytes, abort.signal)));
  abort.checkpoint();
}

function pageOf(pacer: Pacer, maxBytes: number): number {
  const { perSecond, minBytes } = PACE.pages;
  return Math.max(minBytes, Math.ceil(Math.min(maxBytes, pacer.rate() / perSecond)));
}

function full(): KvError {
  return new KvError('KV_OVERLOADED', 'too many streams are waiting for this node');
}
