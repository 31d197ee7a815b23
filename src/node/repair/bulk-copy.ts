import type { LeafRun } from '../../core/hash-tree/leaf-runs.js';
import type { RepairReply } from '../../core/repair/repair-messages.js';
import { slotOf } from '../../core/ring/token.js';
import { tokenOfData } from '../../core/version/data-key.js';
import type { Random } from '../../env/random.js';
import type { RangeRepairResult } from './range-result.js';
import { askFor, type RepairPartner } from './repair-partner.js';

type Page = Pick<Extract<RepairReply, { readonly kind: 'scanned' }>, 'copies' | 'until'>;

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
  /** The least that a record counts for, towards the pace and the size of a page. */
  readonly leastRecordBytes?: (() => number) | undefined;
  readonly checkpoint: () => void;
  readonly add: (done: Partial<RangeRepairResult>) => void;
}

/**
 * Copies whole slots from one replica to partners that are gaining them or have lost their data.
 *
 * It copies page by page in key order, without comparing first. This is only an optimisation: the
 * repair that follows finds any records that were missing or stale on the source.
 */
export class BulkCopy {
  readonly #parts: BulkCopyParts;
  /** Undefined if every partner is a gainer or runs a release that does not support scans. */
  readonly #source: RepairPartner | undefined;
  /** The average size of a record in the last page. */
  #recordBytes = Infinity;

  constructor(parts: BulkCopyParts) {
    this.#parts = parts;
    const sources = parts.partners.filter(
      ({ scans }, place) => scans !== undefined && !parts.gainers.includes(place),
    );
    // Prefer the nearest source. Data that the driver reads locally crosses the network only once.
    const some = (['here', 'near', 'far'] as const)
      .map((distance) => sources.filter(({ scans }) => scans === distance))
      .find(({ length }) => length > 0);
    if (some !== undefined) this.#source = some[parts.random.nextU32() % some.length];
  }

  /** Copies the pieces. Returns false if there are none, or there is no source. @throws KvError */
  async fill(pieces: readonly LackedPiece[]): Promise<boolean> {
    if (this.#source === undefined) return false;
    const alike = new Map<string, LackedPiece & { readonly runs: LeafRun[] }>();
    for (const { runs, at } of pieces) {
      const same = alike.get(at.join());
      if (same === undefined) alike.set(at.join(), { runs: [...runs], at });
      else same.runs.push(...runs);
    }
    for (const piece of alike.values()) await this.#copy(this.#source, piece);
    return alike.size > 0;
  }

  async #copy(source: RepairPartner, { runs, at }: LackedPiece): Promise<void> {
    const joined = neighboursJoined(runs);
    let page: Page | undefined = { copies: [], until: NO_KEY };
    while (page !== undefined) {
      this.#parts.checkpoint();
      // Fetch the next page while writing the current one.
      const next: Promise<Page> | undefined =
        page.until === undefined ? undefined : this.#pageAfter(source, joined, page.until);
      [page] = await Promise.all([next, this.#write(page, at)]);
    }
  }

  async #pageAfter(
    source: RepairPartner,
    runs: readonly LeafRun[],
    after: Uint8Array,
  ): Promise<Page> {
    const pageBytes = Math.ceil(this.#parts.pageBytes() / this.#weight());
    const page = await askFor(source, { kind: 'scan', runs, after, pageBytes }, 'scanned');
    if (page.copies.length > 0) this.#recordBytes = bytesOf(page) / page.copies.length;
    return page;
  }

  /** How many times its size a record counts for. */
  #weight(): number {
    return Math.max(1, (this.#parts.leastRecordBytes?.() ?? 0) / this.#recordBytes);
  }

  async #write({ copies }: Page, at: readonly number[]): Promise<void> {
    if (copies.length === 0) return;
    const { partners, pace, add, leastRecordBytes } = this.#parts;
    const sentBytes = bytesOf({ copies });
    const pacedBytes = Math.max(sentBytes, copies.length * (leastRecordBytes?.() ?? 0));
    const slots = new Set(copies.map(({ dataKey }) => slotOf(tokenOfData(dataKey))));
    const write = async (place: number): Promise<void> => {
      await askFor(partners[place]!, { kind: 'apply', copies, drops: [] }, 'applied');
      add({ sent: copies.length, sentBytes });
    };
    await Promise.all([pace(pacedBytes), ...at.map(write)]);
    add({ differing: slots.size });
  }
}

function bytesOf({ copies }: Pick<Page, 'copies'>): number {
  return copies.reduce((sum, { record }) => sum + record.length, 0);
}

/**
 * Merges adjacent runs. Sorts them into key order first, because a range may wrap around the ring.
 */
function neighboursJoined(runs: readonly LeafRun[]): readonly LeafRun[] {
  const joined: LeafRun[] = [];
  for (const run of runs.toSorted((a, b) => a.from - b.from)) {
    const last = joined.at(-1);
    if (last?.to === run.from) joined[joined.length - 1] = { from: last.from, to: run.to };
    else joined.push(run);
  }
  return joined;
}
