import { KvError } from '../../core/errors.js';
import { PACE } from '../../core/pace-limits.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { HeadEntry, KeyRange, RecordStorage, StorageEntry } from '../../env/storage.js';
import { Pacer, type PacerEnv } from '../../pacing/pacer.js';
import { asError } from '../../stdx/as-error.js';
import { checkServed, writeSystemKeys } from '../background-store.js';
import type { ApplyOutcome, SystemWrite } from '../mutation.js';
import { PageScan } from './page-scan.js';
import { FirstPageWatch, PageWatch, type Watch } from './page-watch.js';
import { dataFrom, dataOf, pageIdOfData, type PageId } from './tree-keys.js';
import type { TreePages } from './tree-pages.js';

/** The store operations that the hash tree uses. */
export interface TreeStore {
  atRest(run: (failed: KvError | undefined) => void): void;
  writeSystem(write: SystemWrite, done: (outcome: ApplyOutcome) => void): void;
  /** @throws KvError if the store has stopped */
  scanHeads(range: KeyRange): AsyncIterable<HeadEntry>;
  reportIndexDamage(detail: string): void;
}

/** Asks the writer for a batch, even if no record has changed. @throws KvError */
export async function requestBatch(store: TreeStore): Promise<void> {
  checkServed(await writeSystemKeys(store, { operations: [], priority: 'background' }));
}

export interface PageScannerParts extends PacerEnv {
  readonly storage: RecordStorage;
  readonly store: TreeStore;
  readonly pages: TreePages;
  /** Aborts scans in progress. */
  readonly signal: AbortSignal;
}

/** Which records of a page a scan reads. */
interface ScanScope {
  readonly id: PageId;
  /** Default: the whole page. */
  readonly range?: KeyRange;
  /**
   * Also verifies large values. A leaf must be computed from heads alone, because an overwrite
   * removes the hash of the head from it.
   */
  readonly readsValues?: boolean;
  /** Works in turns. A page can cover millions of records. */
  readonly pauses?: boolean;
  /** Asked after each rest. True ends the scan, which is then incomplete. */
  readonly isStopped?: (() => boolean) | undefined;
}

/** Reads the records of a page, to verify the page or to compute it. */
export class PageScanner {
  readonly #parts: PageScannerParts;

  constructor(parts: PageScannerParts) {
    this.#parts = parts;
  }

  /**
   * Reads all records of a page and passes the scan to `use`. The scan tracks concurrent changes
   * only until `use` settles.
   * @throws KvError when the storage fails or the tree stops
   */
  async scan<T>(
    { id, range = dataOf(id), readsValues = false, pauses = false, isStopped }: ScanScope,
    use: (scan: PageScan) => Promise<T>,
  ): Promise<T> {
    const scan = new PageScan(new PageWatch(id));
    const { storage, clock, signal } = this.#parts;
    const snapshot = (): AsyncIterable<HeadEntry> =>
      readsValues ? wholeHeads(storage.iterate(range)) : storage.iterateHeads(range);
    return await this.#runWatched(scan.watch, snapshot, async (entries) => {
      const pace = new Pacer(this.#parts, PACE.hashTree);
      const turnMs = pauses ? pace.step(STORE_LIMITS.treeWorkMs) : Infinity;
      let start = pace.begin();
      for await (const entry of entries) {
        this.#throwIfStopped();
        scan.add(entry);
        if (clock.monotonicMs() - start.atMs < turnMs) continue;
        await pace.rest({ sizeBytes: 0, start, minMs: 1 }, signal);
        start = pace.begin();
        if (isStopped?.() === true) break;
      }
      if (pauses) await pace.rest({ sizeBytes: 0, start }, signal);
      return await use(scan);
    });
  }

  /**
   * Finds the first page at or after `id` that has records or gains some during the search, or
   * Infinity if none does. Calls `use` while the result is still valid.
   */
  async findFrom(id: PageId, use: (first: PageId) => void): Promise<void> {
    const watch = new FirstPageWatch(id);
    const snapshot = (): AsyncIterable<HeadEntry> =>
      this.#parts.storage.iterateHeads({ limit: 1, ...dataFrom(id) });
    await this.#runWatched(watch, snapshot, async (entries) => {
      let found: PageId = Infinity;
      for await (const { key } of entries) found = pageIdOfData(key);
      this.#throwIfStopped();
      use(Math.min(found, watch.first));
    });
  }

  /**
   * Takes a snapshot of heads between batches, and calls `onTaken` before the next one is built.
   * @throws KvError when the storage fails or the tree stops
   */
  snapshot(range: KeyRange, onTaken: () => void): Promise<AsyncIterable<HeadEntry>> {
    return this.#atRest(() => {
      const entries = this.#parts.store.scanHeads(range);
      onTaken();
      return entries;
    });
  }

  /** Starts the watch at the moment of the snapshot. */
  async #runWatched<T>(
    watch: Watch,
    snapshot: () => AsyncIterable<HeadEntry>,
    use: (entries: AsyncIterable<HeadEntry>) => Promise<T>,
  ): Promise<T> {
    const { pages } = this.#parts;
    const entries = await this.#atRest(() => {
      const taken = snapshot();
      pages.watch(watch);
      return taken;
    });
    try {
      return await use(entries);
    } finally {
      pages.unwatch(watch);
    }
  }

  /** Runs `take` between batches, when every change derived so far is durable and visible. */
  async #atRest<T>(take: () => T): Promise<T> {
    this.#throwIfStopped();
    return await new Promise<T>((resolve, reject) => {
      this.#parts.store.atRest((failed) => {
        try {
          if (failed === undefined) resolve(take());
          else reject(failed);
        } catch (error) {
          reject(asError(error));
        }
      });
    });
  }

  #throwIfStopped(): void {
    if (this.#parts.signal.aborted) throw new KvError('KV_NOT_READY', 'the store is closing');
  }
}

/** Uses each whole value as its own head, so that the scan verifies its checksum. */
async function* wholeHeads(
  entries: AsyncIterable<StorageEntry>,
): AsyncGenerator<HeadEntry, void, undefined> {
  for await (const { key, value } of entries)
    yield { key, head: { length: value.length, bytes: value } };
}
