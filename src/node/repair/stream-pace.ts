import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { PACE } from '../../core/pace-limits.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { RepairRequestBody, RepairReply } from '../../core/repair/repair-messages.js';
import { repairReplyBytes } from '../../core/repair/repair-size.js';
import { Pacer, type PacerEnv } from '../../env/pacer.js';
import { Semaphore } from '../../stdx/semaphore.js';
import type { RepairPace } from './repair-pace.js';
import type { RepairPartner } from './repair-partner.js';

/** Ends the waits of a repair. `checkpoint` throws once the signal has aborted. */
interface Abort {
  readonly signal: AbortSignal;
  readonly checkpoint: () => void;
}

/** The pace of one group of ranges, in the terms of `RangeRepairParts`. */
export interface GroupPace {
  readonly pace: (bytes: number) => Promise<void>;
  readonly bulkPace: (bytes: number) => Promise<void>;
  readonly minRecordBytes: () => number;
  readonly pageBytes: () => number;
  readonly fetchBytes: () => number;
  readonly queuedAt?: (partnerIndex: number) => number;
}

export interface StreamPaceParts extends PacerEnv {
  readonly ownId: NodeId;
  readonly pace: Pick<RepairPace, 'isAnyBusy'>;
  /** The operator's limit for this node. */
  readonly limit: () => number;
}

/** Applies the rate limits to the copies that this node drives, and bounds their pages in flight. */
export class StreamPace {
  readonly #parts: StreamPaceParts;
  readonly #own: Pacer;
  readonly #writes = new Map<NodeId, Semaphore>();
  /** The pages that each source has yet to send. */
  readonly #asked = new Map<NodeId, number>();
  readonly #backlog = new PageBacklog();

  constructor(parts: StreamPaceParts) {
    this.#parts = parts;
    this.#own = this.#newPacer(parts.limit);
  }

  /** Returns the pace of a repair outside a plan. */
  ofRepair(
    owners: readonly NodeId[],
    max: { readonly rate: number; readonly bulkRate: () => number; readonly isFar: boolean },
    abort: Abort,
  ): GroupPace {
    const single = this.#newPacer(() => max.rate);
    const bulk = this.#newPacer(max.bulkRate);
    return {
      pace: (bytes) => pass(single, bytes, abort),
      bulkPace: (bytes) => pass(bulk, bytes, abort),
      ...this.#pageSizes(owners, max.bulkRate, max.isFar),
      // The stream limit applies only to bulk copies.
      fetchBytes: this.#pageSizes(owners, () => Infinity, max.isFar).fetchBytes,
    };
  }

  /** Returns the pace of a plan's group with these partners. All groups share one limit. */
  of(partners: readonly NodeId[], isFar: boolean, abort: Abort): GroupPace {
    const pace = (bytes: number): Promise<void> => pass(this.#own, bytes, abort);
    return {
      pace,
      bulkPace: (bytes) => pace(bytes).then(() => this.#backlog.shortened()),
      queuedAt: (partnerIndex) => this.#asked.get(partners[partnerIndex]!) ?? 0,
      // Many groups fetch their pages at once.
      ...this.#pageSizes(partners, () => this.#parts.limit() / 4, isFar),
    };
  }

  /** Wraps a partner so that all streams together keep few batches in flight to it. */
  queueWrites(nodeId: NodeId, partner: RepairPartner): RepairPartner {
    const turns = this.#writes.get(nodeId) ?? new Semaphore(REPAIR_LIMITS.streamWrites);
    this.#writes.set(nodeId, turns);
    const count = (pages: number): unknown =>
      this.#asked.set(nodeId, (this.#asked.get(nodeId) ?? 0) + pages);
    const call = (request: RepairRequestBody): Promise<RepairReply> => {
      if (request.kind === 'scan') {
        count(1);
        return partner.call(request).finally(() => count(-1));
      }
      if (request.kind !== 'apply') return partner.call(request);
      const written = turns.run(() => partner.call(request), full);
      return nodeId === this.#parts.ownId ? this.#backlog.hold(written) : written;
    };
    return { ...partner, call };
  }

  #pageSizes(
    nodeIds: readonly NodeId[],
    rate: () => number,
    isFar: boolean,
  ): Pick<GroupPace, 'pageBytes' | 'fetchBytes' | 'minRecordBytes'> {
    const { pace, background } = this.#parts;
    const { perSecond, minBytes, turnBytes, nearBytes, recordBytes } = PACE.pages;
    // Small pages would starve a copy between data centres.
    const isSmall = (): boolean =>
      !isFar && (background?.isYielding === true || pace.isAnyBusy(nodeIds));
    const pageBytes = (): number =>
      Math.min(
        isSmall() ? turnBytes : isFar ? REPAIR_LIMITS.batchBytes : nearBytes,
        Math.max(minBytes, Math.ceil(rate() / perSecond)),
      );
    return {
      pageBytes,
      fetchBytes: pageBytes,
      minRecordBytes: () => (isSmall() ? recordBytes : 0),
    };
  }

  #newPacer(rate: () => number): Pacer {
    return new Pacer(this.#parts, () => ({ bytesPerSecond: rate(), burstMs: PACE.source.burstMs }));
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
  async serve(read: () => Promise<RepairReply>): Promise<RepairReply> {
    return await this.#turns.run(async () => {
      const page = await read();
      await this.#limit.pass(repairReplyBytes(page));
      return page;
    }, full);
  }
}

async function pass(pacer: Pacer, bytes: number, abort: Abort): Promise<void> {
  await pacer.pass(bytes, abort.signal);
  abort.checkpoint();
}

function full(): KvError {
  return new KvError('KV_OVERLOADED', 'too many streams are waiting for this node');
}
