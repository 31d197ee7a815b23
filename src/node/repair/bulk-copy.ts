import type { LeafRun } from '../../core/hash-tree/leaf-runs.js';
import type { RepairReply } from '../../core/repair/repair-messages.js';
import { sentBytes } from '../../core/repair/repair-size.js';
import { slotOf } from '../../core/ring/token.js';
import { tokenOfData } from '../../core/version/data-key.js';
import type { Random } from '../../env/random.js';
import { forwardCopies } from './forward-copies.js';
import type { RangeRepairResult } from './range-result.js';
import { neighboursJoined } from './repair-groups.js';
import { callPartner, type RepairPartner } from './repair-partner.js';

type Page = Extract<RepairReply, { readonly kind: 'scanned' }>;

/** Where the next page starts. */
interface Cursor {
  readonly runs: readonly LeafRun[];
  readonly after: Uint8Array;
  /**
   * The pages that have ended in the slot of `after`. At 0, the next one is a probe: a small page,
   * because the gainers may have the records already.
   */
  readonly pagesInSlot: number;
}

/** What follows a page. It does not refer to the page, whose memory is free once that is written. */
interface Step {
  readonly cursor: Cursor | undefined;
  /** Resolves when the limits allow the next page. */
  readonly paced: Promise<void>;
  readonly written: Promise<void>;
}

/** The size of a probe, and the keys at the end of each page that the gainers are asked for. */
const PROBE = { bytes: 64 * 1024, keys: 8 };

/** Sorts before all keys. */
const NO_KEY = new Uint8Array(0);

/** A set of slots, and the indexes of the partners that lack most of its data. */
export interface LackedPiece {
  readonly runs: readonly LeafRun[];
  readonly at: readonly number[];
}

export interface BulkCopyParts {
  readonly partners: readonly RepairPartner[];
  /** Indexes of the partners that are gaining the slots or have lost their data. */
  readonly gainers: readonly number[];
  readonly random: Pick<Random, 'nextU32'>;
  readonly pace: (bytes: number) => Promise<void>;
  /** Maximum bytes to read per page. */
  readonly pageBytes: () => number;
  /** The fewest bytes that a record takes of a page. */
  readonly minRecordBytes?: (() => number) | undefined;
  /** The pages that a source owes this node. A busy one answers later, and is asked less. */
  readonly queuedAt?: ((partnerIndex: number) => number) | undefined;
  readonly checkpoint: () => void;
  readonly add: (done: Partial<RangeRepairResult>) => void;
}

/**
 * Copies whole slots to partners that are gaining them or have lost their data.
 *
 * It copies page by page in key order, without comparing first. This is only an optimisation: the
 * repair that follows finds any records that were missing or stale on a source.
 *
 * After a crash or an interruption, a gainer has slots that are complete but for a few writes, or
 * copied up to some key. Their hashes differ like those of a slot that has only live writes. So when
 * the gainers already have the keys of a page, the rest of its slot is left to the repair.
 */
export class BulkCopy {
  readonly #parts: BulkCopyParts;
  /** Indexes of the sources. Empty if every partner is a gainer. */
  #sources: readonly number[];
  readonly #size: PageSize;

  constructor(parts: BulkCopyParts) {
    const { partners, gainers, random } = parts;
    this.#parts = parts;
    const complete = [...partners.keys()].filter((partnerIndex) => !gainers.includes(partnerIndex));
    const nearest = nearestOf(complete, partners);
    const first = nearest.length === 0 ? 0 : random.nextU32() % nearest.length;
    this.#sources = [...nearest.slice(first), ...nearest.slice(0, first)];
    this.#size = new PageSize(parts);
  }

  /** Copies the pieces. Returns false if there are none, or there is no source. @throws KvError */
  async fill(pieces: readonly LackedPiece[]): Promise<boolean> {
    if (this.#sources.length === 0) return false;
    const alike = new Map<string, LackedPiece & { readonly runs: LeafRun[] }>();
    for (const { runs, at } of pieces)
      alike.getOrInsert(at.join(), { runs: [], at }).runs.push(...runs);
    for (const piece of alike.values()) await this.#copy(piece);
    return alike.size > 0;
  }

  async #copy({ runs, at }: LackedPiece): Promise<void> {
    const cursor = { runs: neighboursJoined(runs), after: NO_KEY, pagesInSlot: 0 };
    let step: Step = { cursor, paced: Promise.resolve(), written: Promise.resolve() };
    while (step.cursor !== undefined) step = await this.#nextStep(step, step.cursor, at);
    await Promise.all([step.paced, step.written]);
  }

  /** Fetches a page while the last one is written, and writes it at once, so that a crash loses little. */
  async #nextStep({ paced, written }: Step, cursor: Cursor, at: readonly number[]): Promise<Step> {
    const [page] = await Promise.all([paced.then(() => this.#pageAt(cursor)), written]);
    return {
      cursor: await this.#cursorAfter(page, cursor, at),
      paced:
        page.copies.length === 0
          ? Promise.resolve()
          : this.#parts.pace(this.#size.note(page.copies)),
      written: this.#write(page, at),
    };
  }

  async #pageAt(cursor: Cursor): Promise<Page> {
    const { partners, queuedAt = () => 0, checkpoint } = this.#parts;
    checkpoint();
    // A cursor is a key, so any source can continue. They take turns, unless one is throttled.
    const from = this.#sources.reduce((best, partnerIndex) =>
      queuedAt(partnerIndex) < queuedAt(best) ? partnerIndex : best,
    );
    this.#sources = [...this.#sources.filter((partnerIndex) => partnerIndex !== from), from];
    const allowed = this.#size.next();
    const { runs, after, pagesInSlot } = cursor;
    const pageBytes = pagesInSlot === 0 ? Math.min(allowed, PROBE.bytes) : allowed;
    return await callPartner(partners[from]!, { kind: 'scan', runs, after, pageBytes }, 'scanned');
  }

  async #cursorAfter(
    { copies, until }: Page,
    { runs, after, pagesInSlot }: Cursor,
    at: readonly number[],
  ): Promise<Cursor | undefined> {
    if (until === undefined) return undefined;
    const nextSlot = slotOf(tokenOfData(until)) + 1;
    // A gainer has a leading part of a slot, so it is asked ever more rarely in a large one.
    const pages =
      pagesInSlot === 0 || slotOf(tokenOfData(after)) + 1 < nextSlot ? 1 : pagesInSlot + 1;
    const isPowerOfTwo = (pages & (pages - 1)) === 0;
    if (!isPowerOfTwo || !(await this.#areHeld(copies.slice(-PROBE.keys), at)))
      return { runs, after: until, pagesInSlot: pages };
    const left = runs
      .filter(({ to }) => to > nextSlot)
      .map(({ from, to }) => ({ from: Math.max(from, nextSlot), to }));
    return left.length === 0 ? undefined : { runs: left, after: NO_KEY, pagesInSlot: 0 };
  }

  /** Whether the partners all have some version of each record. */
  async #areHeld(copies: Page['copies'], at: readonly number[]): Promise<boolean> {
    const dataKeys = copies.map(({ dataKey }) => dataKey);
    // One key is usually enough to show that they do not.
    for (const some of [dataKeys.slice(0, 1), dataKeys.slice(1)])
      for (const partnerIndex of some.length === 0 ? [] : at) {
        const request = { kind: 'fetch', dataKeys: some } as const;
        const { records } = await callPartner(
          this.#parts.partners[partnerIndex]!,
          request,
          'fetched',
        );
        if (records.includes(undefined)) return false;
      }
    return dataKeys.length > 0;
  }

  async #write({ copies }: Page, at: readonly number[]): Promise<void> {
    if (copies.length === 0) return;
    const { partners, add } = this.#parts;
    await writeCopies(partners, at, copies);
    const sent = { sent: at.length * copies.length, sentBytes: at.length * sentBytes(copies) };
    add({ differing: slotsIn(copies), ...sent });
  }
}

/** Sizes the pages of a copy by the records of the last one. */
export class PageSize {
  readonly #parts: Pick<BulkCopyParts, 'pageBytes' | 'minRecordBytes'>;
  /** The average size of a record in the last page. */
  #recordBytes = Infinity;

  constructor(parts: Pick<BulkCopyParts, 'pageBytes' | 'minRecordBytes'>) {
    this.#parts = parts;
  }

  next(): number {
    const weight = Math.max(1, (this.#parts.minRecordBytes?.() ?? 0) / this.#recordBytes);
    return Math.ceil(this.#parts.pageBytes() / weight);
  }

  /** Learns from a page that has records, and returns their bytes. */
  note(copies: Page['copies']): number {
    const bytes = copies.reduce((sum, one) => sum + one.record.length + (one.savedBytes ?? 0), 0);
    this.#recordBytes = bytes / copies.length;
    return bytes;
  }
}

/** Returns the nearest of the partners at these indexes. Data that the driver reads locally crosses the network only once. */
export function nearestOf(
  at: readonly number[],
  partners: readonly (RepairPartner | undefined)[],
): readonly number[] {
  return (
    (['here', 'near', 'far'] as const)
      .map((distance) => at.filter((partnerIndex) => partners[partnerIndex]?.distance === distance))
      .find(({ length }) => length > 0) ?? []
  );
}

/** Writes records to the partners at these indexes. @throws KvError */
export async function writeCopies(
  partners: readonly RepairPartner[],
  at: readonly number[],
  copies: Page['copies'],
): Promise<void> {
  const forwarded = forwardCopies(
    partners,
    partners.map((_, partnerIndex) => (at.includes(partnerIndex) ? copies : [])),
  );
  const write = async (partnerIndex: number): Promise<void> => {
    if (!forwarded.has(partnerIndex) || (await forwarded.get(partnerIndex)) !== true)
      await callPartner(partners[partnerIndex]!, { kind: 'apply', copies, drops: [] }, 'applied');
  };
  await Promise.all(at.map(write));
}

/** Counts the slots of records that are in key order. */
function slotsIn(copies: Page['copies']): number {
  const slotAt = (at: number): number => slotOf(tokenOfData(copies[at]!.dataKey));
  return copies.reduce(
    (count, _, at) => count + Number(at === 0 || slotAt(at) > slotAt(at - 1)),
    0,
  );
}
