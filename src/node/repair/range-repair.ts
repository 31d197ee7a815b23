import { KvError } from '../../core/errors.js';
import type { LeafRun } from '../../core/hash-tree/leaf-runs.js';
import type { KeyBounds } from '../../core/hash-tree/spans.js';
import {
  asBackupParts,
  compareCopies,
  withNewestImages,
  type CopyTask,
  type ListedCopy,
  type ReplicaList,
} from '../../core/repair/compare-copies.js';
import { CutOffMap } from '../../core/repair/cut-off-map.js';
import { NO_CUT_OFFS, type CutOffs } from '../../core/repair/cut-offs.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type {
  CutOffRaise,
  ListedReply,
  RepairRequestBody,
  RepairReply,
} from '../../core/repair/repair-messages.js';
import type { Random } from '../../env/random.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { compareBytes, equalBytes } from '../../stdx/bytes.js';
import type { StateHandover } from '../serial/handover/state-handover.js';
import { CopyTasks } from './copy-tasks.js';
import { FullPartners } from './full-partners.js';
import { RangeDiff } from './range-diff.js';
import { NOTHING_DONE, sumOf, type RangeRepairResult } from './range-result.js';
import { RecordFetch } from './record-fetch.js';
import { callPartner, type RepairPartner } from './repair-partner.js';
import { SlotComparison, type SlotDifference } from './slot-comparison.js';
import { UnreadableCopies } from './unreadable-copies.js';

const RESTORE_ADVICE =
  ": restore another backup, or cancel the restore's job to accept older values for those keys";

/** The slots to repair, which share one set of owners. */
export interface RangeRepairPlan {
  readonly runs: readonly LeafRun[];
  /** The owners that take part. */
  readonly partners: readonly RepairPartner[];
  /** True if all owners take part. Only then is the data complete up to the watermark. */
  readonly isWhole: boolean;
  /** The new delete cut-off: no more versions at or below it can arrive. 0 leaves both unchanged. */
  readonly watermarkMs: number;
  readonly expiredMs?: number | undefined;
  /** The purges of this repair read no deletes. */
  readonly onlyExpired?: boolean | undefined;
  /** The partners have purged up to their cut-offs. If that is wrong, more slots are listed. */
  readonly isPurged?: boolean | undefined;
  /**
   * Indexes of the partners gaining the slots. They hold only writes made since the move started.
   */
  readonly gainers?: readonly number[] | undefined;
  /** Slots that the gainers have already received in bulk. */
  readonly filled?: readonly LeafRun[] | undefined;
  /**
   * A rebalance is moving the slots, so tombstones are not purged even if they make hashes differ.
   */
  readonly isMoving?: boolean | undefined;
  /** The repair fails as soon as it finds a difference. */
  readonly expectsEqual?: boolean | undefined;
  /** Once it aborts, differing slots are repaired without waiting for writes in flight. */
  readonly hurry?: AbortSignal | undefined;
  /** The namespace holds sibling sets. */
  readonly merges?: boolean | undefined;
  /** A restore by node is unfinished. See src/restore/by-node/BY-NODE.md. */
  readonly isRestoring?: boolean | undefined;
}

/**
 * The steps of a repair, which compares hashes, waits one write deadline, and transfers the
 * differences.
 */
export type RepairStep = 'begin' | 'settle' | 'hash' | 'wait' | 'hints' | 'sync' | 'complete';

export type BegunReply = Extract<RepairReply, { readonly kind: 'begun' }>;

export interface RangeRepairParts {
  /** Monotonic time. */
  readonly nowMs: () => number;
  readonly random: Pick<Random, 'nextU32'>;
  /** Called at the start of each step. */
  readonly onStep?: ((step: RepairStep) => void) | undefined;
  /** Called with the running totals whenever the repair makes progress. */
  readonly onDone?: ((soFar: RangeRepairResult) => void) | undefined;
  /** Waits for `delayMs`, or until the repair is aborted. */
  readonly pause: (delayMs: number, hurry?: AbortSignal) => Promise<void>;
  /** Waits until the rate limit allows `bytes` more. Rejects if the repair is aborted. */
  readonly pace: (bytes: number) => Promise<void>;
  /** Like `pace`, for bulk copies to a partner that lacks most of a range. */
  readonly bulkPace: (bytes: number) => Promise<void>;
  /** Page size for bulk copies. */
  readonly pageBytes: () => number;
  /** Limits the size of a fetch. */
  readonly fetchBytes?: (() => number) | undefined;
  /** The fewest bytes that a record takes of a page. */
  readonly minRecordBytes?: (() => number) | undefined;
  /** The pages that a source owes this node. A busy one answers later, and is asked less. */
  readonly queuedAt?: ((partnerIndex: number) => number) | undefined;
  /** Throws if too few of the partners that replied can vouch for their data. */
  readonly requireEnough?: ((begun: readonly BegunReply[]) => void) | undefined;
  /** Set for a plan's transfer. Throws if it must wait for these partners' corrupt records. */
  readonly skipCorrupt?:
    | ((holders: readonly number[], lost: readonly number[]) => void)
    | undefined;
  /** Set for a serial namespace. */
  readonly handover?: StateHandover | undefined;
  /** Throws if the repair is aborted. Called between slots. */
  readonly checkpoint: () => void;
}

/**
 * Synchronises the owners of a range, in these steps:
 *
 * - Compare the hashes of large pieces, then of slots.
 * - Wait one write deadline and compare the differing slots again, because writes in flight always
 *   cause mismatches. Also wait for hints that are being delivered, which cost much less.
 * - Narrow the remaining differences to parts of small slots, and to spans of large ones.
 * - List the heads of the records there.
 * - Transfer only the newer records, in both directions.
 * - Give every partner the highest cut-offs that any of them has, so that they travel with the range.
 * - If all owners took part, notify them that their data is complete up to the new purge watermark,
 *   and purge up to it.
 */
export class RangeRepair {
  readonly #plan: RangeRepairPlan;
  readonly #parts: RangeRepairParts;
  #tally: RangeRepairResult = NOTHING_DONE;
  readonly #unreadable = new UnreadableCopies();
  /** The highest cut-offs of any partner, per slot. What they cover counts as purged on all. */
  #purged = new CutOffMap();
  readonly #tasks: CopyTasks;
  /** Errors from any slot. The first also aborts the other slots in progress. */
  readonly #failures: unknown[] = [];
  readonly #full = new FullPartners();
  /** The slots are too large to list several at once. */
  #listsSingly = false;

  constructor(plan: RangeRepairPlan, parts: RangeRepairParts) {
    this.#plan = plan;
    this.#parts = parts;
    const checkpoint = this.#checkpoint.bind(this);
    const { partners, merges, isMoving } = plan;
    this.#tasks = new CopyTasks({
      partners,
      merges,
      isMoving,
      records: new RecordFetch({ pace: parts.pace, checkpoint }),
      full: this.#full,
      fetchBytes: parts.fetchBytes,
      add: this.#add.bind(this),
    });
  }

  /** @throws KvError if a partner is unreachable, disagrees on ownership, or fails a request */
  async run(): Promise<RangeRepairResult> {
    const { runs, partners, isWhole, isMoving = false, isPurged = false } = this.#plan;
    const startMs = this.#parts.nowMs();
    this.#step('begin');
    const begun = await this.#sendToAll({ kind: 'begin', runs }, 'begun');
    this.#parts.requireEnough?.(begun);
    this.#purged = CutOffMap.highestOf(begun);
    if (!isMoving && !isPurged) await this.#settle(this.#purged);
    this.#step('hash');
    const lost = begun.flatMap(({ hasLost }, partnerIndex) => (hasLost ? [partnerIndex] : []));
    const { handover } = this.#parts;
    const mayPurge = handover === undefined || (await handover.finishOpen(lost));
    const emptied = lost.filter((partnerIndex) => begun[partnerIndex]!.droppedFrame !== true);
    const filled = [...(this.#plan.gainers ?? []), ...emptied];
    const search = this.#newRangeDiff(filled);
    const differing = await search.slots(runs, this.#plan.expectsEqual);
    if (differing.length > 0) await this.#repairSlots(search, differing);
    await this.#endIfFull(begun);
    if (handover !== undefined) await handover.copyState();
    const complete = async (partnerIndexes: readonly number[], cutOffs: CutOffs): Promise<void> => {
      const agoMs = Math.ceil(this.#parts.nowMs() - startMs);
      const { deletedMs: watermarkMs, expiredMs } = cutOffs;
      const about = { kind: 'complete', runs, watermarkMs, expiredMs, agoMs } as const;
      await Promise.all(
        partnerIndexes.map((i) =>
          callPartner(partners[i]!, { ...about, boot: begun[i]!.boot }, 'completed'),
        ),
      );
    };
    if (isWhole && this.#unreadable.count() > 0) {
      // A partner that lost data serves no reads until it receives `complete`. Healing may need
      // those reads, and the partner now has every readable record, so notify it early.
      // After a restore all owners wait, and each may hold what heals the others' corrupt records.
      const mayServe = (i: number): boolean =>
        this.#unreadable.hasNoneAt(i) || (lost.length > 1 && begun[i]!.droppedFrame === true);
      // A node without a part would vote for the older copy from which it was just refilled.
      const barred = this.#plan.isRestoring === true ? emptied : [];
      const early = lost.filter((i) => mayServe(i) && !barred.includes(i));
      await complete(early, NO_CUT_OFFS);
    }
    await this.#awaitHealing(lost);
    await this.#endIfFull(begun);
    await this.#shareCutOffs(begun, filled);
    if (isWhole && this.#unreadable.count() === 0) {
      this.#step('complete');
      const cutOffs = mayPurge ? this.#nextCutOffs(begun) : NO_CUT_OFFS;
      await complete([...partners.keys()], cutOffs);
      await this.#settle(CutOffMap.of(runs, cutOffs));
    }
    return this.#tally;
  }

  #nextCutOffs(begun: readonly BegunReply[]): CutOffs {
    const { isWhole, watermarkMs: deletedMs, expiredMs = 0 } = this.#plan;
    const areCompared = begun.every(({ isClockUnconfirmed }) => isClockUnconfirmed !== true);
    const mayRise = isWhole && areCompared && this.#unreadable.count() === 0;
    return mayRise ? { deletedMs, expiredMs } : NO_CUT_OFFS;
  }

  /**
   * Every partner now has all that the most complete one has. A disk image gives its cut-offs only if
   * all owners take part, because an absent one may have purged the successors of its records.
   * @param filled indexes of the partners whose cut-offs a bulk copy may have reset
   */
  async #shareCutOffs(begun: readonly BegunReply[], filled: readonly number[]): Promise<void> {
    const gives = ({ hasLost, droppedFrame = false }: BegunReply): boolean =>
      this.#plan.isWhole || !hasLost || droppedFrame;
    const shared = CutOffMap.highestOf(begun.filter(gives));
    for (const { slot } of this.#unreadable.slots()) shared.cap({ from: slot, to: slot + 1 }, 0);
    if (filled.length > 0 || begun.some((reply) => shared.exceeds(reply)))
      await this.#settle(shared, { begun, isNew: false });
  }

  /** A partner that refused records is not in sync, so the repair fails after purging what it can. */
  async #endIfFull(begun: readonly BegunReply[]): Promise<void> {
    const { refusal } = this.#full;
    if (refusal === undefined) return;
    const cutOffs = CutOffMap.of(this.#plan.runs, this.#nextCutOffs(begun));
    this.#full.holdBack(cutOffs);
    await this.#settle(cutOffs, { begun, isNew: true });
    throw refusal;
  }

  /** @param gainers indexes of the partners that lack most of the data */
  #newRangeDiff(gainers: readonly number[]): RangeDiff {
    const { bulkPace: pace } = this.#parts;
    const add = this.#add.bind(this);
    return new RangeDiff({
      ...this.#parts,
      partners: this.#plan.partners,
      gainers,
      filled: this.#plan.filled,
      pace,
      add,
    });
  }

  /**
   * Purges the slots that have cut-offs on all partners, in a series of time-limited requests. With
   * `rise`, the first request raises the partner's cut-offs to these.
   */
  async #settle(
    map: CutOffMap,
    rise?: Pick<CutOffRaise, 'isNew'> & { readonly begun: readonly BegunReply[] },
  ): Promise<void> {
    const cutOffs = map.runs();
    if (cutOffs.length === 0) return;
    this.#step('settle');
    const { onlyExpired } = this.#plan;
    const watermarks = cutOffs.map(({ from, to, deletedMs }) => ({ from, to, value: deletedMs }));
    await this.#forEachPartner(async (partner, replica) => {
      const raise = rise && { cutOffs, isNew: rise.isNew, boot: rise.begun[replica]!.boot };
      let after: Uint8Array | undefined;
      do {
        this.#parts.checkpoint();
        const settled = await callPartner(
          partner,
          { kind: 'settle', watermarks, onlyExpired, raise: after ? undefined : raise, after },
          'settled',
        );
        const { dropped, until } = settled;
        if (until !== undefined && dropped === 0 && after !== undefined && equalBytes(until, after))
          throw new KvError('KV_OVERLOADED', `${partner.name} is too busy to purge tombstones`);
        if (dropped > 0) this.#add({ dropped });
        after = until;
      } while (after !== undefined);
    });
  }

  #step(step: RepairStep): void {
    this.#parts.onStep?.(step);
  }

  #add(done: Partial<RangeRepairResult>): void {
    this.#tally = sumOf(this.#tally, { ...NOTHING_DONE, ...done });
    this.#parts.onDone?.(this.#tally);
  }

  async #repairSlots(search: RangeDiff, slots: readonly number[]): Promise<void> {
    // Moving slots differ because a gainer lacks data, so waiting for writes in flight would not
    // help.
    if (this.#plan.isMoving !== true) {
      this.#step('wait');
      await this.#parts.pause(REPAIR_LIMITS.settleMs, this.#plan.hurry);
      await this.#awaitHints();
    }
    this.#step('sync');
    const comparison = new SlotComparison({
      partners: this.#plan.partners,
      random: this.#parts.random,
      checkpoint: () => this.#checkAndReport(),
    });
    for (let at = 0; at < slots.length; at += REPAIR_LIMITS.hashes) {
      const some = slots.slice(at, at + REPAIR_LIMITS.hashes);
      const runs = some.map((slot) => ({ from: slot, to: slot + 1 }));
      const differing = await search.differing(runs, runs.length);
      let left = differing.map(({ index }) => some[index]!);
      while (left.length > 0) {
        const compared = await comparison.compare(left);
        // Repairing small slots one at a time would be dominated by latency.
        const small = await this.#repairTogether(compared.filter(({ isLarge }) => !isLarge));
        await eachAtOnce(small, REPAIR_LIMITS.slots, (one) => this.#repairDiffering(one));
        // Hundreds of drivers may share one replica's read limit, so each asks for little at once.
        for (const one of compared.filter(({ isLarge }) => isLarge))
          await this.#repairDiffering({ ...one, ranges: await comparison.rangesOf(one.slot) });
        left = left.slice(compared.length);
      }
    }
  }

  /** The partners end the wait when hints are stuck or take too long. This limit is a backstop. */
  async #awaitHints(): Promise<void> {
    const untilMs = this.#parts.nowMs() + REPAIR_LIMITS.hintWaitMs;
    while (this.#parts.nowMs() < untilMs) {
      const replies = await this.#sendToAll({ kind: 'begin', runs: this.#plan.runs }, 'begun');
      if (!replies.some(({ hasHints }) => hasHints)) return;
      this.#step('hints');
      await this.#parts.pause(REPAIR_LIMITS.settleMs);
    }
  }

  /**
   * Repairs leading slots with shared requests, and returns the others. A request costs far more
   * than a record, and a slot often lacks only one.
   */
  async #repairTogether(slots: readonly SlotDifference[]): Promise<readonly SlotDifference[]> {
    const asked = slots.flatMap(({ slot, parts = [] }) =>
      parts.length > 0 ? [{ slot, parts }] : [],
    );
    const [first, ...more] = asked;
    if (first === undefined || more.length === 0 || this.#listsSingly) return slots;
    this.#checkAndReport();
    const request = { kind: 'list', after: undefined, more, ...first } as const;
    const replies = await this.#sendToAll(request, 'listed');
    this.#listsSingly = replies.some((reply) => reply.more === undefined);
    const done = new Set<number>();
    const tasks = asked.flatMap(({ slot }, at) => {
      const lists = replies.map((reply) => (at === 0 ? reply : reply.more?.[at - 1]));
      if (!lists.every(isPlain)) return [];
      done.add(slot);
      const replicas = lists.map((list) => ({ ...list, unreadable: new Set<string>() }));
      return this.#compare(slot, replicas);
    });
    try {
      await this.#tasks.carryOut(tasks);
    } catch (error) {
      if (error instanceof KvError && error.code === 'KV_CORRUPT') return slots;
      throw error;
    }
    this.#add({ differing: done.size });
    return slots.filter(({ slot }) => !done.has(slot));
  }

  async #repairDiffering(difference: SlotDifference): Promise<void> {
    this.#checkpoint();
    this.#add({ differing: 1 });
    await this.#repairSlot(difference).catch((error: unknown) => {
      this.#failures.push(error);
      throw error;
    });
  }

  /**
   * Waits for unreadable records to be healed in the background from a quorum of the other
   * replicas.
   *
   * The holder of such a record may be the only partner that had the last write. Until it is
   * healed, the owners are not in sync and a node gaining the range may lack data.
   *
   * @throws KvError
   */
  async #awaitHealing(lost: readonly number[]): Promise<void> {
    for (let attempt = 0; this.#unreadable.count() > 0; attempt++) {
      if (attempt === REPAIR_LIMITS.healAttempts) {
        const { skipCorrupt } = this.#parts;
        if (skipCorrupt !== undefined) {
          for (const holders of this.#unreadable.holders()) skipCorrupt(holders, lost);
          return;
        }
        const copies = this.#unreadable.count();
        const what = copies === 1 ? 'a record' : `${copies} records`;
        const advice = this.#plan.isRestoring === true ? RESTORE_ADVICE : '';
        throw new KvError(
          'KV_CORRUPT',
          `${what} cannot be read or healed from other replicas yet${advice}`,
        );
      }
      await this.#parts.pause(REPAIR_LIMITS.healMs);
      for (const of of this.#unreadable.slots()) await this.#repairSlot(of);
    }
  }

  async #repairSlot(difference: SlotDifference): Promise<void> {
    // There may be nothing to list if a concurrent write reached the partners at different times.
    if (difference.parts?.length === 0) return;
    this.#unreadable.forget(difference.slot);
    for (const range of difference.ranges ?? [undefined]) {
      let after: Uint8Array | undefined;
      do after = await this.#repairPage(difference, { range, after });
      while (after !== undefined);
    }
  }

  /** Repairs up to the lowest key at which any partner's page ends, and returns that key. */
  async #repairPage(difference: SlotDifference, page: ListedPage): Promise<Uint8Array | undefined> {
    for (let left: number = REPAIR_LIMITS.relistings; ; left--) {
      const { replicas, until } = await this.#list(difference, page);
      try {
        await this.#tasks.carryOut(this.#compare(difference.slot, replicas));
      } catch (error) {
        // A corrupt value shows only when it is read. The next listing reports it as unreadable.
        if (error instanceof KvError && error.code === 'KV_CORRUPT' && left > 0) continue;
        throw error;
      }
      this.#unreadable.note(difference, replicas);
      return until;
    }
  }

  #compare(slot: number, replicas: readonly ReplicaList[]): readonly CopyTask[] {
    const { isRestoring, merges } = this.#plan;
    const lists = withNewestImages(replicas);
    const purged = this.#purged.at(slot);
    return compareCopies(isRestoring === true ? asBackupParts(lists) : lists, purged, merges);
  }

  async #list(
    { slot, parts }: SlotDifference,
    { range, after }: ListedPage,
  ): Promise<{ replicas: readonly ReplicaList[]; until: Uint8Array | undefined }> {
    this.#checkAndReport();
    const request = { kind: 'list', slot, after, parts: parts ?? [], range } as const;
    const lists = await this.#sendToAll(request, 'listed');
    const until = lowestEnd(lists);
    const replicas = lists.map(({ copies, unreadable, watermarkMs, imageMs }) => ({
      unreadable: new Set(unreadable.map((bytes) => bytes.toHex())),
      copies: upTo(copies, until),
      watermarkMs,
      imageMs,
    }));
    return { replicas, until };
  }

  /** A checkpoint that also reports progress, because a large slot takes many requests. */
  #checkAndReport(): void {
    this.#checkpoint();
    this.#parts.onDone?.(this.#tally);
  }

  #checkpoint(): void {
    this.#parts.checkpoint();
    if (this.#failures.length > 0) throw this.#failures[0];
  }

  async #sendToAll<K extends RepairReply['kind']>(
    request: RepairRequestBody,
    kind: K,
  ): Promise<readonly Extract<RepairReply, { kind: K }>[]> {
    return await Promise.all(
      this.#plan.partners.map((partner) => callPartner(partner, request, kind)),
    );
  }

  async #forEachPartner(
    work: (partner: RepairPartner, replica: number) => Promise<void>,
  ): Promise<void> {
    await Promise.all(this.#plan.partners.map(work));
  }
}

/** The keys that one listing starts with. */
interface ListedPage {
  readonly range: KeyBounds | undefined;
  readonly after: Uint8Array | undefined;
}

/** Whether a listing reaches the end of its slot, and could read every record. */
function isPlain(list: ListedReply | undefined): list is ListedReply {
  return list?.unreadable.length === 0 && list.until === undefined;
}

/** Returns the key up to which every listing is complete; undefined if all have reached the end. */
function lowestEnd(
  lists: readonly { readonly until: Uint8Array | undefined }[],
): Uint8Array | undefined {
  return lists.reduce<Uint8Array | undefined>(
    (lowest, { until }) =>
      until !== undefined && (lowest === undefined || compareBytes(until, lowest) < 0)
        ? until
        : lowest,
    undefined,
  );
}

function upTo(copies: readonly ListedCopy[], until: Uint8Array | undefined): readonly ListedCopy[] {
  if (until === undefined) return copies;
  return copies.filter(({ dataKey }) => compareBytes(dataKey, until) <= 0);
}
