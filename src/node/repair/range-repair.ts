import { KvError } from '../../core/errors.js';
import type { LeafRun } from '../../core/hash-tree/leaf-runs.js';
import {
  compareCopies,
  type CopyTask,
  type ListedCopy,
  type ReplicaList,
} from '../../core/repair/compare-copies.js';
import type {
  DroppedCopy,
  RepairQuestion,
  RepairReply,
  SentCopy,
} from '../../core/repair/repair-messages.js';
import { SlotMap, type ValuedRun } from '../../core/repair/slot-map.js';
import { differingParts, isInParts, type PartRun } from '../../core/repair/slot-parts.js';
import { tokenOfData } from '../../core/version/data-key.js';
import type { Random } from '../../env/random.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { compareBytes, equalBytes, toHex } from '../../stdx/bytes.js';
import { Semaphore } from '../../stdx/semaphore.js';
import { RangeDiff } from './range-diff.js';
import { NOTHING_DONE, sumOf, type RangeRepairResult } from './range-result.js';
import { REPAIR_LIMITS } from './repair-limits.js';
import { askFor, type RepairPartner } from './repair-partner.js';

/** What is repaired: slots that have one set of owners. */
export interface RangeRepairPlan {
  readonly runs: readonly LeafRun[];
  /** The owners that take part. */
  readonly partners: readonly RepairPartner[];
  /** True when these are all owners: only then everything up to the floor is complete. */
  readonly isWhole: boolean;
  /** What was stamped up to then can come from nowhere else any more; 0 lifts nothing. */
  readonly floorMs: number;
  /** Places of the partners that gain the slots: they have only what was written since. */
  readonly gainers?: readonly number[] | undefined;
  /** A plan moves the slots: tombstones stay where they are, though hashes differ for their sake. */
  readonly isMoving?: boolean | undefined;
}

/** What a repair is about: it compares hashes, waits for a write deadline, and moves what differs. */
export type RepairStep = 'begin' | 'settle' | 'hash' | 'wait' | 'sync' | 'complete';

export interface RangeRepairParts {
  /** Monotonic. */
  readonly nowMs: () => number;
  readonly random: Pick<Random, 'nextU32'>;
  /** Told of each step that it begins. */
  readonly onStep?: ((step: RepairStep) => void) | undefined;
  /** Told of all that it has done so far, whenever it has done something. */
  readonly onDone?: ((soFar: RangeRepairResult) => void) | undefined;
  /** Waits; at once when the repair is to end. */
  readonly pause: (delayMs: number) => Promise<void>;
  /** Waits until so many bytes more may be moved; rejects when the repair is to end. */
  readonly pace: (bytes: number) => Promise<void>;
  /** The same for what is copied in bulk to who lacks most of a range. */
  readonly bulkPace: (bytes: number) => Promise<void>;
  /** How much of that is read at once. */
  readonly pageBytes: () => number;
  /** Ends it between two slots, by throwing. */
  readonly checkpoint: () => void;
}

/**
 * Makes the owners of a range equal: compares hashes, first of pieces, then of slots; looks again at what differs after a write
 * deadline, because a range that is written to always differs; narrows down what still does to parts of slots; lists the copies of
 * these, some slots at a time; and moves only the newer records, both ways. When all owners took part, what is older than the floor is complete on all of them, and they are told.
 */
export class RangeRepair {
  readonly #plan: RangeRepairPlan;
  readonly #parts: RangeRepairParts;
  readonly #comparison: PartComparison;
  #tally: RangeRepairResult = NOTHING_DONE;
  readonly #unreadable = new UnreadableCopies();
  /** The highest floor that any partner has, by slot: tombstones up to it count as gone everywhere. */
  readonly #blind = new SlotMap();
  readonly #records: RecordFetch;
  /** Of any slots: the others, which are under way, end as well. */
  readonly #failures: unknown[] = [];

  constructor(plan: RangeRepairPlan, parts: RangeRepairParts) {
    this.#plan = plan;
    this.#parts = parts;
    this.#comparison = new PartComparison(plan.partners, parts.random);
    const checkpoint = this.#checkpoint.bind(this);
    this.#records = new RecordFetch({ pace: parts.pace, checkpoint });
  }

  /** @throws KvError when a partner cannot be asked, has other owners in mind, or cannot do what it is asked */
  async run(): Promise<RangeRepairResult> {
    const { runs, partners, isWhole, floorMs, isMoving = false } = this.#plan;
    const startMs = this.#parts.nowMs();
    this.#step('begin');
    const begun = await this.#askAll({ kind: 'begin', runs }, 'begun');
    for (const run of begun.flatMap(({ floors }) => floors)) this.#blind.raise(run, run.value);
    const floors = this.#blind.runs();
    if (floors.length > 0 && !isMoving) await this.#settle(floors);
    this.#step('hash');
    const lost = begun.flatMap(({ hasLost }, place) => (hasLost ? [place] : []));
    const search = this.#searchFor([...(this.#plan.gainers ?? []), ...lost]);
    const differing = await search.slots(runs);
    if (differing.length > 0) await this.#repairSlots(search, differing);
    const complete = async (places: readonly number[], upToMs: number): Promise<void> => {
      const agoMs = Math.ceil(this.#parts.nowMs() - startMs);
      const about = { kind: 'complete', runs, floorMs: upToMs, agoMs } as const;
      await Promise.all(
        places.map((i) => askFor(partners[i]!, { ...about, boot: begun[i]!.boot }, 'completed')),
      );
    };
    const places = [...partners.keys()];
    if (isWhole && this.#unreadable.count() > 0) {
      // Who has lost something has no floors, and answers no reads before it is told, which the healing may need. It has all that can still be read.
      const lacksWatermark = (i: number): boolean =>
        begun[i]!.floors.some(({ value }) => value === 0);
      const early = places.filter((i) => lacksWatermark(i) && this.#unreadable.hasNoneAt(i));
      await complete(early, 0);
    }
    await this.#awaitHealing();
    if (isWhole) {
      this.#step('complete');
      await complete(places, floorMs);
    }
    return this.#tally;
  }

  /** @param gainers places of the partners that lack most of what is there */
  #searchFor(gainers: readonly number[]): RangeDiff {
    const { bulkPace: pace } = this.#parts;
    const add = this.#add.bind(this);
    return new RangeDiff({
      ...this.#parts,
      ...{ partners: this.#plan.partners, gainers, pace, add },
    });
  }

  /** All partners drop tombstones up to the floors, question by question, each as far as its time goes. */
  async #settle(floors: readonly ValuedRun[]): Promise<void> {
    this.#step('settle');
    await this.#each(async (partner) => {
      let after: Uint8Array | undefined;
      do {
        this.#parts.checkpoint();
        const settled = await askFor(partner, { kind: 'settle', floors, after }, 'settled');
        const { dropped, until } = settled;
        if (until !== undefined && dropped === 0 && after !== undefined && equalBytes(until, after))
          throw new KvError('KV_OVERLOADED', `${partner.name} has no room to drop tombstones`);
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
    // What moves differs because somebody lacks it, and not because a write is under way.
    if (this.#plan.isMoving !== true) {
      this.#step('wait');
      await this.#parts.pause(REPAIR_LIMITS.settleMs);
    }
    this.#step('sync');
    for (let at = 0; at < slots.length; at += REPAIR_LIMITS.hashes) {
      const some = slots.slice(at, at + REPAIR_LIMITS.hashes);
      const runs = some.map((slot) => ({ from: slot, to: slot + 1 }));
      const differing = await search.differing(runs, runs.length);
      let left = differing.map(({ place }) => some[place]!);
      while (left.length > 0) {
        const compared = await this.#comparison.compare(left);
        // Most slots hold little: one after the other, they would be waited for and not worked on.
        await eachAtOnce(compared, REPAIR_LIMITS.slots, async (one) => {
          this.#checkpoint();
          this.#add({ differing: 1 });
          await this.#repairSlot(one).catch((error: unknown) => {
            this.#failures.push(error);
            throw error;
          });
        });
        left = left.slice(compared.length);
      }
    }
  }

  /**
   * Copies that cannot be read are healed beside the repair, by a quorum of the others. Until then their owner may be the only one here that had the last
   * write, so the repair has not made the owners equal, and a node that gains the range has not got all of it.
   *
   * @throws KvError
   */
  async #awaitHealing(): Promise<void> {
    for (let look = 0; this.#unreadable.count() > 0; look++) {
      if (look === REPAIR_LIMITS.healLooks) {
        const copies = this.#unreadable.count();
        const what = copies === 1 ? 'a copy' : `${copies} copies`;
        throw new KvError('KV_CORRUPT', `${what} cannot be read, nor healed from the others yet`);
      }
      await this.#parts.pause(REPAIR_LIMITS.healMs);
      for (const of of this.#unreadable.slots()) await this.#repairSlot(of);
    }
  }

  /** Compares lists page by page: all partners up to the lowest key at which one of their pages ends. */
  async #repairSlot({ slot, parts }: SlotDifference): Promise<void> {
    // A write that came to one partner before its sums, and to another after them, may leave nothing to list.
    if (parts?.length === 0) return;
    let after: Uint8Array | undefined;
    this.#unreadable.forget(slot);
    do {
      this.#checkpoint();
      const question: RepairQuestion = { kind: 'list', slot, after, parts: parts ?? [] };
      const lists = await this.#askAll(question, 'listed');
      const until = lowestEnd(lists);
      const replicas = lists.map(({ copies, unreadable, floorMs }) => ({
        unreadable: new Set(unreadable.map(toHex)),
        copies: upTo(copies, until).filter(
          ({ dataKey }) => parts === undefined || isInParts(parts, tokenOfData(dataKey)),
        ),
        floorMs,
      }));
      this.#unreadable.note({ slot, parts }, replicas);
      await this.#carryOut(compareCopies(replicas, this.#blind.at(slot)));
      after = until;
    } while (after !== undefined);
  }

  async #carryOut(tasks: readonly CopyTask[]): Promise<void> {
    const drops = this.#plan.partners.map((_, replica) => dropsOf(tasks, replica));
    await this.#each(async (partner, replica) => {
      if (drops[replica]!.length === 0) return;
      await askFor(partner, { kind: 'apply', copies: [], drops: drops[replica]! }, 'applied');
      this.#add({ dropped: drops[replica]!.length });
    });
    for (const [holder, partner] of this.#plan.partners.entries()) {
      const sends = tasks.flatMap((task) =>
        task.kind === 'send' && task.holder === holder ? [task] : [],
      );
      for (let left = sends; left.length > 0;) left = left.slice(await this.#send(partner, left));
    }
  }

  /** Moves the first of some records to those that lack them, and says how many it has moved. */
  async #send(
    holder: RepairPartner,
    tasks: readonly Extract<CopyTask, { kind: 'send' }>[],
  ): Promise<number> {
    const some = tasks.slice(0, REPAIR_LIMITS.fetchKeys);
    const dataKeys = some.map(({ dataKey }) => dataKey);
    const records = await this.#records.next(holder, dataKeys);
    await this.#each(async (partner, replica) => {
      const copies = records.flatMap((record, i): SentCopy[] =>
        record !== undefined && some[i]!.to.includes(replica)
          ? [{ dataKey: dataKeys[i]!, record }]
          : [],
      );
      if (copies.length === 0) return;
      await askFor(partner, { kind: 'apply', copies, drops: [] }, 'applied');
      const sentBytes = copies.reduce((sum, { record }) => sum + record.length, 0);
      this.#add({ sent: copies.length, sentBytes });
    });
    return records.length;
  }

  #checkpoint(): void {
    this.#parts.checkpoint();
    if (this.#failures.length > 0) throw this.#failures[0];
  }

  async #askAll<K extends RepairReply['kind']>(
    question: RepairQuestion,
    kind: K,
  ): Promise<readonly Extract<RepairReply, { kind: K }>[]> {
    return await Promise.all(this.#plan.partners.map((partner) => askFor(partner, question, kind)));
  }

  async #each(work: (partner: RepairPartner, replica: number) => Promise<void>): Promise<void> {
    await Promise.all(this.#plan.partners.map(work));
  }
}

function dropsOf(tasks: readonly CopyTask[], replica: number): readonly DroppedCopy[] {
  return tasks.flatMap((task) =>
    task.kind === 'drop'
      ? task.from.flatMap((one) =>
          one.replica === replica ? [{ dataKey: task.dataKey, digest: one.digest }] : [],
        )
      : [],
  );
}

/** The key up to which all lists are whole; undefined when all of them are at their end. */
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

interface RecordFetchParts {
  /** Waits until so many bytes more may be moved; rejects when the repair is to end. */
  readonly pace: (bytes: number) => Promise<void>;
  /** Throws when the repair is to end. */
  readonly checkpoint: () => void;
}

/**
 * Reads records of replicas for all slots that a repair works on at once: a few answers at a time, so that none is late because the disk had to read for
 * many, and what they hold is moved at one rate for all.
 */
class RecordFetch {
  readonly #parts: RecordFetchParts;
  readonly #reading = new Semaphore({
    permits: REPAIR_LIMITS.fetches,
    maxWaiting: REPAIR_LIMITS.slots,
  });
  readonly #paying = new Semaphore({ permits: 1, maxWaiting: REPAIR_LIMITS.fetches });

  constructor(parts: RecordFetchParts) {
    this.#parts = parts;
  }

  /** The first of some records, as many as fit into an answer, once they may be moved; undefined for one that is gone. @throws KvError */
  async next(
    holder: RepairPartner,
    dataKeys: readonly Uint8Array[],
  ): Promise<readonly (Uint8Array | undefined)[]> {
    return await inTurn(this.#reading, async () => {
      this.#parts.checkpoint();
      const { records } = await askFor(holder, { kind: 'fetch', dataKeys }, 'fetched');
      if (records.length === 0)
        throw new KvError('KV_UNREACHABLE', `${holder.name} sent no record`);
      const bytes = records.reduce((sum, record) => sum + (record?.length ?? 0), 0);
      await inTurn(this.#paying, () => this.#parts.pace(bytes));
      return records;
    });
  }
}

async function inTurn<T>(turns: Semaphore, work: () => Promise<T>): Promise<T> {
  await turns.acquire();
  try {
    return await work();
  } finally {
    turns.release();
  }
}

interface Noted {
  readonly of: SlotDifference;
  /** How many copies each partner could not read, by its place. */
  readonly copies: readonly number[];
}

/** The copies that could not be read when their slots were listed last, and which partners of a repair hold them. */
class UnreadableCopies {
  readonly #slots = new Map<number, Noted>();

  /** Takes one page of a slot, as all partners have listed it. */
  note(of: SlotDifference, lists: readonly Pick<ReplicaList, 'unreadable'>[]): void {
    if (lists.every(({ unreadable }) => unreadable.size === 0)) return;
    const before = this.#slots.get(of.slot)?.copies ?? [];
    const copies = lists.map(({ unreadable }, i) => unreadable.size + (before[i] ?? 0));
    this.#slots.set(of.slot, { of, copies });
  }

  /** The slot is listed anew. */
  forget(slot: number): void {
    this.#slots.delete(slot);
  }

  slots(): readonly SlotDifference[] {
    return [...this.#slots.values()].map(({ of }) => of);
  }

  count(): number {
    return [...this.#slots.values()]
      .flatMap(({ copies }) => copies)
      .reduce((sum, some) => sum + some, 0);
  }

  /** Whether a partner could read all that it holds. */
  hasNoneAt(place: number): boolean {
    return [...this.#slots.values()].every(({ copies }) => copies[place] === 0);
  }
}

/** In which parts a slot differs; all of it when it is not known. */
interface SlotDifference {
  readonly slot: number;
  readonly parts: readonly PartRun[] | undefined;
}

type Answer = Extract<RepairReply, { kind: 'sums' | 'hashes' }>;

/** Finds out, for a few bytes, in which parts of differing slots the copies are that differ: the rest need not be listed. */
class PartComparison {
  readonly #partners: readonly RepairPartner[];
  readonly #random: Pick<Random, 'nextU32'>;
  #isKnown = true;

  constructor(partners: readonly RepairPartner[], random: Pick<Random, 'nextU32'>) {
    this.#partners = partners;
    this.#random = random;
  }

  /** How the first of these slots differ: as many as all partners sum at once, one at least. @throws KvError when a partner cannot be asked */
  async compare(slots: readonly number[]): Promise<readonly SlotDifference[]> {
    const some = slots.slice(0, REPAIR_LIMITS.sumSlots);
    const answers = this.#isKnown ? await this.#ask(some) : [];
    const sums = answers.flatMap((answer) => (answer.kind === 'sums' ? [answer.slots] : []));
    // A release that does not know the question takes it for one after hashes.
    this.#isKnown = sums.length === this.#partners.length;
    if (!this.#isKnown) return some.map((slot) => ({ slot, parts: undefined }));
    const summed = Math.min(some.length, ...sums.map(({ length }) => length));
    return some.slice(0, summed).map((slot, i) => {
      const replicas = sums.flatMap((of) => of[i] ?? []);
      const isSummed = replicas.length === this.#partners.length;
      return { slot, parts: isSummed ? differingParts(replicas) : undefined };
    });
  }

  async #ask(slots: readonly number[]): Promise<readonly Answer[]> {
    const seed = { hi: this.#random.nextU32(), lo: this.#random.nextU32() };
    return await Promise.all(
      this.#partners.map(async (partner) => {
        const answer = await askFor(partner, { kind: 'sums', slots, seed }, 'sums', 'hashes');
        if (answer.kind === 'sums' && answer.slots.length === 0)
          throw new KvError('KV_UNREACHABLE', `${partner.name} sums no slot`);
        return answer;
      }),
    );
  }
}
