import { KvError } from '../../../core/errors.js';
import type { HeadEntry, KeyRange, Storage } from '../../../env/storage.js';
import { wholeHeads } from '../../../env/whole-head.js';
import { asError } from '../../../stdx/as-error.js';
import type { ApplyOutcome, SystemWrite } from '../mutation.js';
import { PageScan } from './page-scan.js';
import { FirstPageWatch, PageWatch, type Watch } from './page-watch.js';
import { dataFrom, dataOf, pageIdOfData, type PageId } from './tree-keys.js';
import type { TreePages } from './tree-pages.js';

/** What the grid asks of the store that keeps it. */
export interface TreeStore {
  atRest(run: (failed: KvError | undefined) => void): void;
  writeSystem(write: SystemWrite, done: (outcome: ApplyOutcome) => void): void;
}

export interface PageScannerParts {
  readonly storage: Storage;
  readonly store: TreeStore;
  readonly pages: TreePages;
  /** Ends what is under way. */
  readonly signal: AbortSignal;
}

/** Which records of a page a scan reads. */
interface ScanScope {
  readonly id: PageId;
  /** Default: the whole page. */
  readonly range?: KeyRange;
  /** Also verifies large values. A leaf must be computed from heads alone, because an overwrite takes the head out of it. */
  readonly readsValues?: boolean;
}

/** Reads the records of pages, for the pages to be compared with them or computed from them. */
export class PageScanner {
  readonly #parts: PageScannerParts;

  constructor(parts: PageScannerParts) {
    this.#parts = parts;
  }

  /**
   * Reads all records of a page and hands the scan over, while it still sees every change; after that it sees none.
   * @throws KvError when the storage fails, or the grid stops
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

  /** The first page from `id` on that has records, or gets some meanwhile; Infinity when there is none. `use` is told while that holds. */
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

  /** Watches from the moment of the snapshot on: all that was derived before is durable then, and in it. */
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
    if (this.#parts.signal.aborted) throw new KvError('KV_NOT_READY', 'The store is closing.');
  }
}
