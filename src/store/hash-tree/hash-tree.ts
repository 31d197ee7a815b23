import { KvError } from '../../core/errors.js';
import type { LeafHashes } from '../../core/hash-tree/leaf-hashes.js';
import type { LeafRun } from '../../core/hash-tree/leaf-runs.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { NodeEnv } from '../../env/env.js';
import type { Metrics } from '../../env/metrics.js';
import type { BatchOperation, RecordStorage } from '../../env/storage.js';
import { TaskGroup } from '../../env/task-group.js';
import type { Hash64 } from '../../stdx/hash64.js';
import { ReadLimit } from '../read-limit.js';
import type { Derivation, RecordChange } from '../record-change.js';
import { BackgroundSplitter, SpanSearch } from './background-splitter.js';
import { PageScanner, type TreeStore } from './page-scanner.js';
import { SpanReader } from './span-reader.js';
import { SpanSplitter } from './span-splitter.js';
import { SpanTable, type SpanLimits } from './span-table.js';
import { TreeBuilder } from './tree-builder.js';
import type { PageId } from './tree-keys.js';
import type { TreePages } from './tree-pages.js';
import { TreeReader } from './tree-reader.js';
import { recoverTree } from './tree-recovery.js';
import { TreeVerifier, type TreeVerdict, type VerifiedRange } from './tree-verifier.js';

export interface HashTreeParts {
  readonly env: Pick<NodeEnv, 'clock' | 'background' | 'log' | 'metrics' | 'buggify'>;
  readonly storage: RecordStorage;
  /** Page cache size. Defaults to `STORE_LIMITS.treeCacheBytes`. */
  readonly cacheBytes?: number | undefined;
  /** Defaults to those of `STORE_LIMITS`. */
  readonly spanLimits?: SpanLimits | undefined;
}

/** The stored state of the tree. */
interface OpenedTree {
  readonly pages: TreePages;
  readonly table: SpanTable;
  readonly search: SpanSearch;
}

/** The parts of the tree that exist only after `start` has supplied the store. */
interface StartedTree {
  readonly scanner: PageScanner;
  readonly splitter: SpanSplitter;
  readonly backgroundSplitter: BackgroundSplitter;
  readonly reader: SpanReader;
}

/**
 * Maintains a hash of the records in each slot, per namespace, so that replicas can find
 * differences without reading records. Hashes are updated in the same batches as the records and
 * are exact after any crash. A large slot also has a hash for each span of its records.
 */
export class HashTree implements Derivation {
  /** The node's one limit on reading for repair. */
  readonly readLimit: ReadLimit;
  readonly #parts: HashTreeParts;
  readonly #pages: TreePages;
  readonly #table: SpanTable;
  readonly #search: SpanSearch;
  readonly #reader: TreeReader;
  readonly #tasks: TaskGroup;
  #started: StartedTree | undefined;

  private constructor(parts: HashTreeParts, { pages, table, search }: OpenedTree) {
    this.#parts = parts;
    this.#pages = pages;
    this.#table = table;
    this.#search = search;
    this.#reader = new TreeReader(pages);
    this.#tasks = new TaskGroup(parts.env.clock);
    this.readLimit = new ReadLimit(parts.env, this.#tasks.signal);
    pages.watch(table);
  }

  /**
   * Opens the hash tree of a storage whose last batch was `last`.
   * @throws KvError when the storage cannot be read
   */
  static async open(parts: HashTreeParts, last: number): Promise<HashTree> {
    const { env, storage, cacheBytes = STORE_LIMITS.treeCacheBytes } = parts;
    const startMs = env.clock.monotonicMs();
    const found = { storage, buggify: env.buggify, cacheBytes };
    const { pages, isGivenUp } = await recoverTree(found, last);
    if (isGivenUp) env.log.warn('the hash tree is damaged; rebuilding it from the records');
    const table = new SpanTable(parts.spanLimits ?? STORE_LIMITS);
    await table.load(storage);
    const opened = { pages, table, search: await SpanSearch.open(storage, pages.since) };
    treeMetrics(env.metrics, opened, (env.clock.monotonicMs() - startMs) / 1000);
    return new HashTree(parts, opened);
  }

  /** Starts computing unknown pages and splitting large slots in the background. */
  start(store: TreeStore): void {
    const { env, storage } = this.#parts;
    const { signal } = this.#tasks;
    const { clock, log } = env;
    const pages = this.#pages;
    const scanner = new PageScanner({ ...env, storage, store, pages, signal });
    const shared = { clock, pages, scanner, store, table: this.#table, limit: this.readLimit };
    const splitter = new SpanSplitter(shared);
    const backgroundSplitter = new BackgroundSplitter({
      splitter,
      search: this.#search,
      log,
      signal,
      ...shared,
    });
    this.#started = {
      scanner,
      splitter,
      backgroundSplitter,
      reader: new SpanReader({ splitter, ...shared }),
    };
    this.#tasks.spawn('tree builder', () => new TreeBuilder({ log, signal, ...shared }).run());
    this.#tasks.spawn('span splitter', () => backgroundSplitter.run());
  }

  /** Stops background work. The storage can be closed afterwards. */
  async stop(): Promise<void> {
    await this.#tasks.stop();
    await this.#started?.splitter.idle();
  }

  /** Reads the records of slots through their spans. @throws KvError before `start` */
  get spans(): SpanReader {
    return this.#requireStarted().reader;
  }

  /** Counts the records of those slots that have spans. */
  recordsInLargeSlots(namespace: number, runs: readonly LeafRun[]): number {
    return this.#table.recordsIn(namespace, runs);
  }

  /** Whether any slot is being split or waits for it. */
  isSplitting(): boolean {
    const { backgroundSplitter, splitter } = this.#requireStarted();
    return backgroundSplitter.hasWork || splitter.isBusy;
  }

  /** Whether all leaves are known. */
  isComplete(): boolean {
    return this.#pages.next === Infinity && this.#pages.unknownPages === 0;
  }

  /**
   * Returns the leaf hashes in order, or undefined while any is unknown. They include every write
   * acknowledged before the call.
   */
  async leaves(namespace: number, runs: readonly LeafRun[]): Promise<LeafHashes | undefined> {
    return await this.#reader.leaves(namespace, runs);
  }

  /**
   * Returns the combined hash of the leaves, or undefined while any is unknown. It includes every
   * write acknowledged before the call.
   */
  async root(namespace: number, runs: readonly LeafRun[]): Promise<Hash64 | undefined> {
    return (await this.#reader.roots(namespace, [runs]))?.[0];
  }

  /** Returns the root of each piece from `splitRuns`, or undefined while any leaf is unknown. */
  async roots(
    namespace: number,
    pieces: readonly (readonly LeafRun[])[],
  ): Promise<readonly Hash64[] | undefined> {
    return await this.#reader.roots(namespace, pieces);
  }

  /**
   * Compares all leaves, or those in a range, with their records.
   * @throws KvError when the storage fails or the tree stops
   */
  async verify(range?: VerifiedRange): Promise<TreeVerdict> {
    const { storage } = this.#parts;
    const { scanner } = this.#requireStarted();
    const parts = { pages: this.#pages, scanner, storage };
    return await new TreeVerifier(parts).verify(range);
  }

  /** Marks pages as unknown until they are recomputed from their records. */
  recompute(pages: readonly PageId[]): void {
    for (const id of pages) this.#pages.lose(id);
  }

  derive(changes: readonly RecordChange[], sequence: number): readonly BatchOperation[] {
    return this.#pages.derive(changes, sequence);
  }

  extraOperations(sequence: number): readonly BatchOperation[] {
    return this.#pages
      .extraOperations(sequence)
      .concat(this.#table.takeOperations(), this.#search.takeOperations());
  }

  #requireStarted(): StartedTree {
    if (this.#started === undefined) throw new KvError('KV_NOT_READY', 'the store is not open yet');
    return this.#started;
  }
}

/** Registers the hash tree metrics of one shard. */
function treeMetrics(
  metrics: Metrics,
  { pages, table }: OpenedTree,
  recoverySeconds: number,
): void {
  const gauges: readonly (readonly [string, string, () => number])[] = [
    [
      'kv_store_grid_cache_bytes',
      'Bytes of hash tree pages in memory, across all namespaces.',
      () => pages.cache.sizeBytes,
    ],
    [
      'kv_store_grid_dirty_pages',
      'Hash tree pages changed since they were last written to disk.',
      () => pages.cache.dirtyPages,
    ],
    [
      'kv_store_grid_deltas',
      'Batches whose hash tree deltas a restart would replay.',
      () => pages.log.count,
    ],
    [
      'kv_store_grid_delta_bytes',
      'Bytes of hash tree deltas that a restart would replay.',
      () => pages.log.sizeBytes,
    ],
    [
      'kv_store_grid_unknown_pages',
      'Hash tree pages that must be recomputed from their records.',
      () => pages.unknownPages,
    ],
    [
      'kv_store_grid_spans',
      'Spans into which the hash tree divides large slots.',
      () => table.count,
    ],
    [
      'kv_store_grid_complete',
      '1 when the hash tree is built, 0 while the build is in progress.',
      () => (pages.next === Infinity ? 1 : 0),
    ],
    [
      'kv_store_grid_recovery_seconds',
      'Time taken to recover the hash tree at startup.',
      () => recoverySeconds,
    ],
  ];
  for (const [name, help, read] of gauges) metrics.gaugeFrom({ name, help }, read);
}
