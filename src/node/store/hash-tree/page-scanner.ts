import { KvError } from '../../../core/errors.js';
import type { HeadEntry, KeyRange, Storage } from '../../../env/storage.js';
import { wholeHeads } from '../../../env/whole-head.js';
import { asError } from '../../../stdx/as-error.js';
import type { ApplyOutcome, SystemWrite } from '../mutation.js';
import { PageScan } from './page-scan.js';
import { FirstPageWatch, PageWatch, type Watch } from './page-watch.js';
import { dataFrom, dataOf, pageIdOfData, type PageId } from './tree-keys.js';
import type { TreePages } from './tree-pages.js';

/** The store operations that the hash tree uses. */
export interface TreeStore {
  atRest(run: (failed: KvError | undefined) => void): void;
  writeSystem(write: SystemWrite, done: (outcome: ApplyOutcome) => void): void;
}

export interface PageScannerParts {
  readonly storage: Storage;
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
    { id, range = dataOf(id), readsValues = false }: ScanScope,
    use: (scan: PageScan) => Promise<T>,
  ): Promise<T> {
    const scan = new PageScan(new PageWatch(id));
    const { storage } = this.#parts;
    const snapshot = (): AsyncIterable<HeadEntry> =>
      readsValues ? wholeHeads(storage.iterate(range)) : storage.iterateHeads(range);
    return await this.#watching(scan.watch, snapshot, async (entries) => {
      for await (const entry of entries) {
        this.#refuseStop();
        scan.add(entry);
      }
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
    await this.#watching(watch, snapshot, async (entries) => {
      let found: PageId = Infinity;
      for await (const { key } of entries) found = pageIdOfData(key);
      this.#refuseStop();
      use(Math.min(found, watch.first));
    });
  }

  /**
   * Starts the watch and takes the snapshot between batches, when every change derived so far is
   * durable and in the snapshot.
   */
  async #watching<T>(
    watch: Watch,
    snapshot: () => AsyncIterable<HeadEntry>,
    use: (entries: AsyncIterable<HeadEntry>) => Promise<T>,
  ): Promise<T> {
    const { pages, store } = this.#parts;
    this.#refuseStop();
    const entries = await new Promise<AsyncIterable<HeadEntry>>((resolve, reject) => {
      store.atRest((failed) => {
        if (failed !== undefined) {
          reject(failed);
          return;
        }
        try {
          resolve(snapshot());
          pages.watch(watch);
        } catch (error) {
          reject(asError(error));
        }
      });
    });
    try {
      return await use(entries);
    } finally {
      pages.unwatch(watch);
    }
  }

  #refuseStop(): void {
    if (this.#parts.signal.aborted) throw new KvError('KV_NOT_READY', 'the store is closing');
  }
}
