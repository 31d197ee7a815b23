import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { BUDGET, PACE } from '../../core/pace-limits.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { RepairReply } from '../../core/repair/repair-messages.js';
import { repairReplyBytes } from '../../core/repair/repair-size.js';
import { Pacer, type PacerEnv } from '../../env/pacer.js';
import { Semaphore } from '../../stdx/semaphore.js';
import type { LinkWindow } from './link-window.js';
import type { RangeRepairParts } from './range-repair.js';
import type { RepairPace } from './repair-pace.js';

/** Ends the waits of a repair. `checkpoint` throws once the signal has aborted. */
type Abort = Readonly<{ signal: AbortSignal; checkpoint: () => void }>;

/** The pace of one group of ranges. */
type GroupPace = Pick<RangeRepairParts, 'pace' | 'bulkPace' | 'pageBytes' | 'queuedAt'> &
  Readonly<Record<'fetchBytes' | 'minRecordBytes', () => number>>;

type RepairRates = Readonly<{ rate: number; bulkRate: () => number; isFar: boolean }>;

export interface StreamPaceParts extends PacerEnv {
  readonly ownId: NodeId;
  readonly pace: RepairPace;
  readonly windowOf: (nodeId: NodeId) => LinkWindow;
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

  /** Returns the pace of a repair outside a plan. The stream limit applies only to its bulk copies. */
  ofRepair(owners: readonly NodeId[], max: RepairRates, abort: Abort): GroupPace {
    const [single, bulk] = [this.#newPacer(() => max.rate), this.#newPacer(max.bulkRate)];
    return {
      pace: (bytes) => pass(single, bytes, abort),
      bulkPace: (bytes) => pass(bulk, bytes, abort),
      ...this.#pageSizes(owners, max.bulkRate, max.isFar),
      fetchBytes: this.#pageSizes(owners, () => Infinity, max.isFar).pageBytes,
    };
  }

  /** Returns the pace of a plan's group with these partners. All groups share one limit. */
  of(partners: readonly NodeId[], isFar: boolean, abort: Abort): GroupPace {
    const { ownId, windowOf, limit } = this.#parts;
    const pace = (bytes: number): Promise<void> => pass(this.#own, bytes, abort);
    const bulkPace = (bytes: number) => pace(bytes).then(() => windowOf(ownId).drained());
    const queuedAt = (at: number): number => windowOf(partners[at]!).requests;
    // Many groups fetch their pages at once.
    const sizes = this.#pageSizes(partners, () => limit() / 4, isFar);
    return { pace, bulkPace, queuedAt, fetchBytes: sizes.pageBytes, ...sizes };
  }

  #pageSizes(nodeIds: readonly NodeId[], rate: () => number, isFar: boolean) {
    const { pace, background } = this.#parts;
    const { perSecond, minBytes, turnBytes, nearBytes, recordBytes } = PACE.pages;
    // Small pages would starve a copy between data centres.
    const isSmall = (): boolean =>
      !isFar && (background?.isYielding === true || Boolean(pace.slowest(nodeIds)?.why));
    const maxBytes = (): number => {
      if (!isSmall()) return isFar ? REPAIR_LIMITS.batchBytes : nearBytes;
      const shares = [background?.shareOf('streaming') ?? 1, pace.slowest(nodeIds)?.share ?? 1];
      const turns = background?.stretch(Math.min(...shares), BUDGET.pageTurns) ?? 1;
      return Math.min(nearBytes, Math.floor(turnBytes * turns));
    };
    return {
      pageBytes: () => Math.min(maxBytes(), Math.max(minBytes, Math.ceil(rate() / perSecond))),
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
