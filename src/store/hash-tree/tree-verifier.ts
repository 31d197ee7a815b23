import { emptyLeaves, isSameAt } from '../../core/hash-tree/leaf-hashes.js';
import type { LeafRun } from '../../core/hash-tree/leaf-runs.js';
import { PAGE_LEAVES } from '../../core/hash-tree/leaf.js';
import type { KeyRange, RecordStorage } from '../../env/storage.js';
import { dataOfSlots } from '../data-range.js';
import type { PageScan } from './page-scan.js';
import type { PageScanner } from './page-scanner.js';
import { compareSlot } from './slot-check.js';
import * as keys from './tree-keys.js';
import type { PageId } from './tree-keys.js';
import type { TreePages } from './tree-pages.js';

/** The leaves to compare with their records. */
export interface VerifiedRange {
  readonly namespace: number;
  readonly runs: readonly LeafRun[];
  /** Asked regularly. True ends the verification with the result so far. */
  readonly isStopped?: (() => boolean) | undefined;
}

/** The result of comparing the hash tree with the records. */
export interface TreeVerdict {
  /** Pages compared. Pages that are empty both in the tree and on disk may be skipped. */
  readonly pages: number;
  /** The first leaves that do not match their records, and the total count. */
  readonly differing: readonly { readonly namespace: number; readonly leaf: number }[];
  readonly differingCount: number;
  /** The pages of all mismatched leaves. */
  readonly differingPages: readonly PageId[];
  /** Leaves that could not be verified because a record is unreadable. */
  readonly unreadable: number;
  /** Pages that could not be verified because they are not computed yet. */
  readonly unknown: number;
}

const MAX_REPORTED = 100;

type Tally = { -readonly [K in keyof TreeVerdict]: TreeVerdict[K] } & {
  differing: { readonly namespace: number; readonly leaf: number }[];
  differingPages: PageId[];
};

export interface TreeVerifierParts {
  readonly pages: TreePages;
  readonly scanner: PageScanner;
  readonly storage: RecordStorage;
}

/**
 * Compares leaves with their records while batches continue to change both. It pauses for as
 * long as it works.
 */
export class TreeVerifier {
  readonly #parts: TreeVerifierParts;
  readonly #pages: TreePages;
  readonly #scanner: PageScanner;
  readonly #storage: RecordStorage;

  constructor(parts: TreeVerifierParts) {
    this.#parts = parts;
    this.#pages = parts.pages;
    this.#scanner = parts.scanner;
    this.#storage = parts.storage;
  }

  /**
   * Verifies all leaves, or those in a range.
   * @throws KvError when the storage fails or the tree stops
   */
  async verify(range?: VerifiedRange): Promise<TreeVerdict> {
    const tally: Tally = {
      pages: 0,
      unreadable: 0,
      unknown: 0,
      differing: [],
      differingCount: 0,
      differingPages: [],
    };
    const { first, end } = pagesOf(range);
    let id = first;
    for (;;) {
      id = await this.#pageFrom(id);
      if (id >= end || range?.isStopped?.() === true) return tally;
      const scope = { id, readsValues: true, pauses: true, isStopped: range?.isStopped };
      for (const run of runsIn(id, range))
        await this.#scanner.scan(
          { range: dataOfSlots(keys.namespaceOf(id), run), ...scope },
          async (scan) => {
            if (range?.isStopped?.() !== true) await this.#compare(scan, range, tally);
          },
        );
      id = keys.pageAfter(id);
    }
  }

  /** Returns the first page at or after `id` that has records on disk or exists in the tree. */
  async #pageFrom(id: PageId): Promise<PageId> {
    let first: PageId = Infinity;
    for (const cached of this.#pages.cache.ids()) if (cached >= id) first = Math.min(first, cached);
    for await (const { key } of this.#readFirst({ gte: keys.pageKey(id), lt: keys.PAGES.lt }))
      first = Math.min(first, keys.pageIdOfKey(key));
    for await (const { key } of this.#readFirst(keys.dataFrom(id)))
      first = Math.min(first, keys.pageIdOfData(key));
    return first;
  }

  /**
   * Rechecks a mismatch using heads, which cannot change. The scan may have read a value newer than
   * its snapshot if the collector deleted the old value's segment.
   */
  async #stillDiffers(id: PageId, leaf: number): Promise<boolean> {
    return (await compareSlot(this.#parts, keys.namespaceOf(id), leaf)) === 'differs';
  }

  #readFirst(range: KeyRange): ReturnType<RecordStorage['iterate']> {
    return this.#storage.iterate({ ...range, limit: 1 });
  }

  async #compare(scan: PageScan, range: VerifiedRange | undefined, tally: Tally): Promise<void> {
    const { loader } = this.#pages;
    const { id } = scan.watch;
    const loaded = await loader.load([id]);
    loader.release(loaded);
    const [page] = loaded;
    tally.pages += 1;
    if (page?.isLoaded !== true || !this.#pages.isKnown(id) || scan.watch.isBroken) {
      tally.unknown += 1;
      return;
    }
    const found = scan.now();
    const held = page.leaves?.slice() ?? emptyLeaves(PAGE_LEAVES);
    const before = tally.differingCount;
    for (let place = 0; place < PAGE_LEAVES; place++) {
      const leaf = keys.firstLeafOf(id) + place;
      if (range !== undefined && !range.runs.some((run) => run.from <= leaf && leaf < run.to))
        continue;
      if (scan.isUnreadable(place)) tally.unreadable += 1;
      else if (!isSameAt(held, found, place) && (await this.#stillDiffers(id, leaf))) {
        tally.differingCount += 1;
        if (tally.differing.length < MAX_REPORTED)
          tally.differing.push({ namespace: keys.namespaceOf(id), leaf });
      }
    }
    if (tally.differingCount > before) tally.differingPages.push(id);
  }
}

/** Returns the half-open span of pages that covers a range. */
function pagesOf(range: VerifiedRange | undefined): {
  readonly first: PageId;
  readonly end: PageId;
} {
  if (range === undefined) return { first: 0, end: Infinity };
  const { namespace, runs } = range;
  const from = Math.min(...runs.map((run) => run.from));
  const last = Math.max(...runs.map(({ to }) => to - 1));
  return { first: keys.pageIdOf(namespace, from), end: keys.pageIdOf(namespace, last) + 1 };
}

/** Returns one run with all of a page's leaves that are in the range, or none. */
function runsIn(id: PageId, range: VerifiedRange | undefined): readonly LeafRun[] {
  const page = { from: keys.firstLeafOf(id), to: keys.firstLeafOf(id) + PAGE_LEAVES };
  const runs = (range?.runs ?? [page]).filter(({ from, to }) => from < page.to && to > page.from);
  if (runs.length === 0) return [];
  const from = Math.max(page.from, Math.min(...runs.map((run) => run.from)));
  return [{ from, to: Math.min(page.to, Math.max(...runs.map((run) => run.to))) }];
}
