import { KvError } from '../../../core/errors.js';
import type { LeafHashes } from '../../../core/hash-tree/leaf-hashes.js';
import type { LeafRun } from '../../../core/hash-tree/leaf-runs.js';
import { STORE_LIMITS } from '../../../core/store-limits.js';
import type { NodeEnv } from '../../../env/env.js';
import type { Metrics } from '../../../env/metrics.js';
import type { BatchOperation, Storage } from '../../../env/storage.js';
import type { Hash64 } from '../../../stdx/hash64.js';
import type { Derivation, RecordChange } from '../record-change.js';
import { PageScanner, type TreeStore } from './page-scanner.js';
import { checkSlot, type SlotCheck } from './slot-check.js';
import { TreeKeeper } from './tree-keeper.js';
import type { PageId } from './tree-keys.js';
import type { TreePages } from './tree-pages.js';
import { TreeReader } from './tree-reader.js';
import { recoverTree } from './tree-recovery.js';
import { TreeVerifier, type TreeVerdict, type VerifiedRange } from './tree-verifier.js';

export interface HashTreeParts {
  readonly env: Pick<NodeEnv, 'clock' | 'log' | 'metrics' | 'buggify'>;
  readonly storage: Storage;
  /** Bytes of pages in memory; what the limits say when left out. */
  readonly cacheBytes?: number | undefined;
}

/**
 * The hash of the records in each slot of the ring, per namespace: kept in the batches that change them, and exactly right after any
 * crash. By it two replicas find out what differs without reading records.
 */
export class HashTree implements Derivation {
  readonly #parts: HashTreeParts;
  readonly #pages: TreePages;
  readonly #reader: TreeReader;
  readonly #stopping = new AbortController();
  #scanner: PageScanner | undefined;
  #running: Promise<void> = Promise.resolve();

  private constructor(parts: HashTreeParts, pages: TreePages) {
    this.#parts = parts;
    this.#pages = pages;
    this.#reader = new TreeReader(pages);
  }

  /** The grid of a storage whose last batch was `last`. @throws KvError when the storage cannot be read */
  static async open(parts: HashTreeParts, last: number): Promise<HashTree> {
    const { env, storage, cacheBytes = STORE_LIMITS.treeCacheBytes } = parts;
    const startMs = env.clock.monotonicMs();
    const found = { storage, buggify: env.buggify, cacheBytes };
    const { pages, isGivenUp } = await recoverTree(found, last);
    if (isGivenUp) env.log.warn('the hash grid is damaged, and is built anew from the records');
    treeMetrics(env.metrics, pages, (env.clock.monotonicMs() - startMs) / 1000);
    return new HashTree(parts, pages);
  }

  /** Computes from now on, in the background, what is not known. */
  start(store: TreeStore): void {
    const { env, storage } = this.#parts;
    const { signal } = this.#stopping;
    const { clock, log } = env;
    const pages = this.#pages;
    const scanner = new PageScanner({ storage, store, pages, signal });
    this.#scanner = scanner;
    this.#running = new TreeKeeper({ pages, scanner, store, clock, log, signal }).run();
  }

  /** Ends the work in the background; the storage may be closed then. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  /** Whether all leaves are known. */
  isComplete(): boolean {
    return this.#pages.next === Infinity && this.#pages.unknownPages === 0;
  }

  /** The hashes of leaves in their order, with all that was acknowledged before; undefined while some are not known. */
  async leaves(namespace: number, runs: readonly LeafRun[]): Promise<LeafHashes | undefined> {
    return await this.#reader.leaves(namespace, runs);
  }

  /** The hash of all records in the leaves, with all that was acknowledged before; undefined while some are not known. */
  async root(namespace: number, runs: readonly LeafRun[]): Promise<Hash64 | undefined> {
    return (await this.#reader.roots(namespace, [runs]))?.[0];
  }

  /** The roots of pieces of a range, as `splitRuns` cuts it; undefined while some leaves are not known. */
  async roots(
    namespace: number,
    pieces: readonly (readonly LeafRun[])[],
  ): Promise<readonly Hash64[] | undefined> {
    return await this.#reader.roots(namespace, pieces);
  }

  /** Compares leaves with their records, all or those of a range. @throws KvError when the storage fails, or the grid stops */
  async verify(range?: VerifiedRange): Promise<TreeVerdict> {
    const { env, storage } = this.#parts;
    const scanner = this.#scanner;
    if (scanner === undefined) throw notStarted();
    const { signal } = this.#stopping;
    const parts = { pages: this.#pages, scanner, storage, clock: env.clock, signal };
    return await new TreeVerifier(parts).verify(range);
  }

  /** Compares one leaf with the heads of its records. @throws KvError when the storage fails, or the grid stops */
  async checkSlot(namespace: number, slot: number): Promise<SlotCheck> {
    const scanner = this.#scanner;
    if (scanner === undefined) throw notStarted();
    return await checkSlot(
      { pages: this.#pages, scanner, storage: this.#parts.storage },
      namespace,
      slot,
    );
  }

  /** Has pages computed from their records again; until then they are not known. */
  recompute(pages: readonly PageId[]): void {
    for (const id of pages) this.#pages.lose(id);
  }

  derive(changes: readonly RecordChange[], sequence: number): readonly BatchOperation[] {
    return this.#pages.derive(changes, sequence);
  }

  ride(sequence: number): readonly BatchOperation[] {
    return this.#pages.ride(sequence);
  }
}

function notStarted(): KvError {
  return new KvError('KV_NOT_READY', 'The store has not been opened yet.');
}

/** Registers the metrics of the grid of one shard. */
function treeMetrics(metrics: Metrics, pages: TreePages, recoverySeconds: number): void {
  const gauges: readonly (readonly [string, string, () => number])[] = [
    [
      'kv_store_grid_cache_bytes',
      'Bytes of hash grid pages in memory, of all namespaces.',
      () => pages.cache.sizeBytes,
    ],
    [
      'kv_store_grid_dirty_pages',
      'Pages of the hash grid with changes that the pages on the disk lack.',
      () => pages.cache.dirtyPages,
    ],
    [
      'kv_store_grid_deltas',
      'Batches whose changes of the hash grid a start would have to replay.',
      () => pages.log.count,
    ],
    [
      'kv_store_grid_delta_bytes',
      'Bytes of changes of the hash grid that a start would have to replay.',
      () => pages.log.sizeBytes,
    ],
    [
      'kv_store_grid_unknown_pages',
      'Pages of the hash grid that must be computed from their records again.',
      () => pages.unknownPages,
    ],
    [
      'kv_store_grid_complete',
      'Whether the hash grid has been built: 1, or 0 while it is under way.',
      () => (pages.next === Infinity ? 1 : 0),
    ],
    [
      'kv_store_grid_recovery_seconds',
      'Time that the start took to recover the hash grid.',
      () => recoverySeconds,
    ],
  ];
  for (const [name, help, read] of gauges) metrics.gaugeFrom({ name, help }, read);
}
