import { NO_RECORDS, xorOf } from '../../core/hash-tree/leaf-hashes.js';
import { leafOf, PAGE_LEAVES } from '../../core/hash-tree/leaf.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import { namespaceOfData, tokenOfData } from '../../core/version/data-key.js';
import type { Buggify } from '../../env/buggify.js';
import type { BatchOperation, Storage } from '../../env/storage.js';
import { FifoQueue } from '../../stdx/fifo-queue.js';
import type { Hash64 } from '../../stdx/hash64.js';
import type { Derivation, RecordChange } from '../record-change.js';
import { seal } from '../system-keys.js';
import { itemHash } from './item-hash.js';
import { PageCache, type CachedPage } from './page-cache.js';
import { PageLoader } from './page-loader.js';
import type { PageScan } from './page-scan.js';
import type { Watch } from './page-watch.js';
import { TreeDelta, encodeDelta, type LeafDelta } from './tree-delta.js';
import * as keys from './tree-keys.js';
import { deltaKey, type PageId } from './tree-keys.js';
import { encodePage } from './tree-page.js';
import { stateOperation, type TreeState } from './tree-state.js';

export interface TreePagesParts {
  readonly storage: Storage;
  readonly buggify: Buggify;
  readonly cacheBytes: number;
}

/** The stored state of the hash tree, excluding pages and deltas. */
export interface FoundTree {
  readonly state: TreeState;
  /** Whether the state must be written with the next batch. */
  readonly isNew: boolean;
  /** Pages before `state.next` that must be recomputed. */
  readonly unknown: readonly PageId[];
}

/**
 * Keeps the hash tree's pages consistent with the records. Each batch that changes records includes
 * one delta, and occasionally some pages with all changes up to that batch. The remaining deltas
 * hold every change missing from the stored pages.
 *
 * A page is unknown if it was never built, was damaged, or had a corrupt record replaced. Changes
 * to an unknown page produce no delta, because the page will be computed from its records.
 */
export class TreePages implements Derivation {
  readonly cache: PageCache;
  readonly loader: PageLoader;
  readonly log = new DeltaLog();
  readonly #budget: WriteBudget;
  readonly #since: number;
  readonly #unknown: Set<PageId>;
  readonly #watches = new Set<Watch>();
  #next: PageId;
  #reportsState: boolean;
  /** Unknown pages whose flag is not in a batch yet. */
  #unmarked: PageId[] = [];
  #offer: PageScan | undefined;
  #onUnknown: (() => void) | undefined;

  constructor(parts: TreePagesParts, { state, isNew, unknown }: FoundTree) {
    this.cache = new PageCache(parts.cacheBytes);
    this.#since = state.since;
    this.#next = state.next;
    this.#reportsState = isNew;
    this.#unknown = new Set(unknown);
    this.loader = new PageLoader({
      storage: parts.storage,
      cache: this.cache,
      since: state.since,
      onDamaged: (id) => {
        this.lose(id);
      },
    });
    this.#budget = new WriteBudget(this.cache, this.log, parts.buggify);
  }

  /** Number of previously built pages that must be recomputed. */
  get unknownPages(): number {
    return this.#unknown.size;
  }

  /** The first unbuilt page, or Infinity when all are built. */
  get next(): PageId {
    return this.#next;
  }

  /** Pages and deltas written before this batch are ignored. */
  get since(): number {
    return this.#since;
  }

  isKnown(id: PageId): boolean {
    return id < this.#next && !this.#unknown.has(id);
  }

  /** Returns a previously built page that must be recomputed and is not in `except`. */
  firstUnknown(except?: ReadonlySet<PageId>): PageId | undefined {
    for (const id of this.#unknown) if (except?.has(id) !== true) return id;
    return undefined;
  }

  /** Calls `run` whenever a page becomes unknown. */
  onUnknown(run: () => void): void {
    this.#onUnknown = run;
  }

  /** Marks the page as unknown until it is recomputed. */
  lose(id: PageId): void {
    if (!this.isKnown(id)) return;
    this.#unknown.add(id);
    this.#unmarked.push(id);
    this.cache.forget(id);
    this.#onUnknown?.();
  }

  /** Registers a watch for all later batches. */
  watch(watch: Watch): void {
    this.#watches.add(watch);
  }

  unwatch(watch: Watch): void {
    this.#watches.delete(watch);
  }

  /** Advances the build cursor. The pages it passes must be empty or already handled. */
  advance(next: PageId): void {
    this.#next = next;
    this.#reportsState = true;
  }

  /** Skips the next unbuilt page, if there is one, and marks it for later recomputation. */
  passNext(): PageId {
    const id = this.#next;
    if (id !== Infinity) this.advance(keys.pageAfter(id));
    this.lose(id);
    return id;
  }

  /** Offers a computed page to the next batch, which writes it if the scan is still valid. */
  offer(scan: PageScan): void {
    this.#offer = scan;
  }

  /** Withdraws the offered page, if any. */
  withdraw(): void {
    this.#offer = undefined;
  }

  /** Replays a delta from an earlier run. Its pages must be loaded. */
  replay(deltas: readonly LeafDelta[], sequence: number): void {
    for (const delta of deltas) {
      const page = this.cache.find(keys.pageIdOf(delta.namespace, delta.leaf));
      if (page === undefined || !this.isKnown(page.id) || sequence <= page.stored) continue;
      this.cache.change(page, delta.leaf % PAGE_LEAVES, delta.hash);
      this.cache.dirty(page, sequence);
    }
  }

  derive(changes: readonly RecordChange[], sequence: number): readonly BatchOperation[] {
    this.cache.trim(sequence - 1);
    const delta = new TreeDelta();
    for (const change of changes) {
      this.#budget.spent(change);
      this.#observe(change, delta);
    }
    const deltas = delta.leaves().filter((one) => this.#change(one, sequence));
    if (deltas.length === 0) return [];
    const key = keys.deltaKey(sequence);
    const value = seal(key, encodeDelta(deltas));
    this.log.add(sequence, key.length + value.length);
    return [{ type: 'put', key, value }];
  }

  extraOperations(sequence: number): readonly BatchOperation[] {
    const operations: BatchOperation[] = [];
    for (const id of this.#unmarked) {
      const key = keys.unknownKey(id);
      operations.push({ type: 'put', key, value: seal(key, new Uint8Array()) });
    }
    this.#unmarked = [];
    if (this.#offer !== undefined) operations.push(...this.#adopt(this.#offer, sequence));
    if (this.#reportsState)
      operations.push(stateOperation({ since: this.#since, next: this.#next }));
    this.#reportsState = false;
    for (const page of this.cache.oldest(this.#budget.pages())) {
      operations.push(pageOperation(page.id, sequence, page));
      this.cache.written(page, sequence);
    }
    operations.push(...this.log.deletions(this.cache.neededFrom()));
    this.cache.trim(sequence - 1, this.#budget.forgotten());
    return operations;
  }

  /** Passes one record change to the watches and adds it to the delta. */
  #observe({ dataKey, before, after }: RecordChange, delta: TreeDelta): void {
    const namespace = namespaceOfData(dataKey);
    const leaf = leafOf(tokenOfData(dataKey));
    const id = keys.pageIdOf(namespace, leaf);
    const place = leaf % PAGE_LEAVES;
    const isUnreadable = typeof before === 'string';
    if (isUnreadable) this.lose(id);
    const removed = typeof before === 'object' ? itemHash(dataKey, before) : NO_RECORDS;
    const hash = after === undefined ? removed : xorOf(removed, itemHash(dataKey, after));
    const records = Number(after !== undefined) - Number(before !== undefined);
    const change = { dataKey, id, place, hash, records, isUnreadable };
    for (const watch of this.#watches) watch.observe(change);
    delta.add(namespace, leaf, hash);
  }

  /**
   * Applies a leaf change. Returns false for an unknown page, which needs neither an update nor a
   * replay.
   */
  #change(
    { namespace, leaf, hash }: { namespace: number; leaf: number; hash: Hash64 },
    sequence: number,
  ): boolean {
    const id = keys.pageIdOf(namespace, leaf);
    if (!this.isKnown(id)) return false;
    const page = this.cache.take(id);
    this.cache.change(page, leaf % PAGE_LEAVES, hash);
    this.cache.dirty(page, sequence);
    if (!page.isLoaded) this.loader.want(page);
    return true;
  }

  /** Installs a computed page if its scan is still valid. */
  #adopt(scan: PageScan, sequence: number): readonly BatchOperation[] {
    this.#offer = undefined;
    const { id } = scan.watch;
    const leaves = scan.result();
    if (leaves === undefined || this.isKnown(id)) return [];
    this.cache.adopt(id, leaves, sequence);
    const page = pageOperation(id, sequence, { leaves });
    if (id === this.#next) {
      this.advance(keys.pageAfter(id));
      return [page];
    }
    this.#unknown.delete(id);
    return [page, { type: 'del', key: keys.unknownKey(id) }];
  }
}

function pageOperation(
  id: PageId,
  sequence: number,
  { leaves }: Pick<CachedPage, 'leaves'>,
): BatchOperation {
  const key = keys.pageKey(id);
  return { type: 'put', key, value: seal(key, encodePage({ sequence, leaves })) };
}

/** Approximate size of a page, both on disk and in memory. */
const PAGE_BYTES = 4096;

/**
 * Decides how many pages a batch may write. It keeps page writes small relative to record writes,
 * but allows enough to bound the cache size and the replay at recovery.
 */
class WriteBudget {
  readonly #cache: PageCache;
  readonly #log: DeltaLog;
  readonly #buggify: Buggify;
  #creditBytes = 0;

  constructor(cache: PageCache, log: DeltaLog, buggify: Buggify) {
    this.#cache = cache;
    this.#log = log;
    this.#buggify = buggify;
  }

  /** Adds credit for a record that was written or removed. */
  spent({ dataKey, after }: RecordChange): void {
    const sizeBytes = dataKey.length + (after?.encoded.length ?? 0);
    this.#creditBytes += sizeBytes / STORE_LIMITS.treeRecordBytesPerPageByte;
  }

  /** Returns how many pages the current batch may write. */
  pages(): number {
    const max = STORE_LIMITS.treePagesPerBatch;
    const earned = Math.min(max, Math.floor(this.#creditBytes / PAGE_BYTES));
    this.#creditBytes = Math.min(max * PAGE_BYTES, this.#creditBytes) - earned * PAGE_BYTES;
    const early = this.#buggify('grid.early-page') ? 1 : 0;
    return Math.max(earned + early, this.#countOverdue());
  }

  /** Returns how many clean pages buggify evicts even though the cache has room. */
  forgotten(): number {
    return this.#buggify('grid.forgotten-page') ? 4 : 0;
  }

  /** Returns how many pages must be written regardless of credit. */
  #countOverdue(): number {
    const { count, sizeBytes } = this.#log;
    const backlog = Math.max(
      count / STORE_LIMITS.treeDeltas,
      sizeBytes / STORE_LIMITS.treeDeltaBytes,
    );
    const behind = backlog < 1 ? 0 : backlog < 2 ? 8 : 64;
    const beyond = Math.ceil(this.#cache.excessBytes / PAGE_BYTES);
    return Math.max(behind, Math.min(beyond, STORE_LIMITS.treePagesPerFullBatch));
  }
}

/** Maximum deltas deleted per batch. A batch adds at most one, so deletion catches up. */
const DELETED_PER_BATCH = 64;

/** Tracks the deltas on disk, in batch order. */
class DeltaLog {
  readonly #held = new FifoQueue<{ readonly sequence: number; readonly sizeBytes: number }>();
  #sizeBytes = 0;

  get count(): number {
    return this.#held.size;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  add(sequence: number, sizeBytes: number): void {
    this.#held.push({ sequence, sizeBytes });
    this.#sizeBytes += sizeBytes;
  }

  /** Returns a bounded number of deletions for deltas before `neededFrom`. */
  deletions(neededFrom: number): readonly BatchOperation[] {
    const operations: BatchOperation[] = [];
    while (operations.length < DELETED_PER_BATCH) {
      const oldest = this.#held.peek();
      if (oldest === undefined || oldest.sequence >= neededFrom) break;
      this.#held.shift();
      this.#sizeBytes -= oldest.sizeBytes;
      operations.push({ type: 'del', key: deltaKey(oldest.sequence) });
    }
    return operations;
  }
}
