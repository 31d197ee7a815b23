import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { BUDGET, PACE } from '../../core/pace-limits.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { RepairReply } from '../../core/repair/repair-messages.js';
import { repairReplyBytes } from '../../core/repair/repair-size.js';
import { Pacer, type PacerEnv } from '../../env/pacer.js';
import { Semaphore } from '../../stdx/semaphore.js';
import type { LinkWindow } from './link-window.js';
import type { RepairPace } from './repair-pace.js';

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
  readonly pace: RepairPace;
  /** The window of the pages that this node stores itself. */
  readonly stored: Pick<LinkWindow, 'drained'>;
  /** The operator's limit for this node. */
  readonly limit: () => number;
}

/** Applies the rate limits to the copies that this node drives, and sizes their pages. */
export class StreamPace {
  readonly #parts: StreamPaceParts;
  readonly #own: Pacer;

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
      bulkPace: (bytes) => pace(bytes).then(() => this.#parts.stored.drained()),
      queuedAt: (partnerIndex) => this.#parts.pace.pagesOwedBy(partners[partnerIndex]!),
      // Many groups fetch their pages at once.
      ...this.#pageSizes(partners, () => this.#parts.limit() / 4, isFar),
    };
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
    const smallBytes = (): number => {
      const share = Math.min(
        background?.shareOf('streaming') ?? 1,
        pace.slowest(nodeIds)?.share ?? 1,
      );
      return Math.floor(turnBytes * (background?.stretch(share, BUDGET.pageTurns) ?? 1));
    };
    const pageBytes = (): number =>
      Math.min(
        isSmall() ? smallBytes() : Infinity,
        isFar ? REPAIR_LIMITS.batchBytes : nearBytes,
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
