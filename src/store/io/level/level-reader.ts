import type { KeyRange, StorageEntry } from '../../../env/storage.js';
import { nextTurn } from '../../../host/turn.js';
import { asError } from '../../../stdx/as-error.js';
import { eachOfPages } from '../../../stdx/each-of-pages.js';
import type { Eventually } from '../../../stdx/eventually.js';
import type { FoundEntry } from './cursor.js';
import type { Memtable, VisibleBatches } from './memtable.js';
import { mergeCursors, type OnDeletions } from './merge-cursors.js';
import { bloomHash, type BloomKey } from './tables/bloom-filter.js';
import type { HeldTables, LiveTables } from './tables/live-tables.js';
import type { TableCache } from './tables/table-cache.js';
import { TableCursor } from './tables/table-cursor.js';

/** Disk reads that one call has in flight. They share the thread pool with syncs. */
const READS_AT_ONCE = 8;
/** A call yields to the event loop after this much work, which takes about a millisecond. */
const WORK_AT_ONCE = { keys: 256, blocks: 48 };

export interface LevelReaderParts {
  /** Newest first. Together with the tables they hold every write. */
  readonly memtables: () => readonly Memtable[];
  readonly tables: LiveTables;
  readonly cache: TableCache;
  readonly onDeletions: OnDeletions;
  /** The error that a read meets after `stop`. */
  readonly closed: () => Error;
}

interface MemtableView {
  readonly memtable: Memtable;
  readonly visible: VisibleBatches;
}

/** The memtables and tables of one moment, which stay readable until `release`. */
interface Held extends HeldTables {
  readonly views: readonly MemtableView[];
}

interface Iteration {
  readonly held: Held;
  /** Settles when the page that is being read is complete. */
  reading: Promise<unknown>;
}

/**
 * Reads a LevelDB without calling it, from our own memtables and its table files. A call for several
 * keys sees one snapshot, taken when it is made. Reads throw StoreDamage or KvError KV_STORE_FAILED.
 */
export class LevelReader {
  readonly #parts: LevelReaderParts;
  readonly #iterations = new Set<Iteration>();
  /** Blocks that `get` has decoded since it last yielded. */
  #blocks = 0;
  #yielding: Promise<void> | undefined;
  #isStopped = false;

  constructor(parts: LevelReaderParts) {
    this.#parts = parts;
  }

  get(key: Uint8Array): Eventually<Uint8Array | undefined> {
    const bloomKey = { key, hash: bloomHash(key) };
    for (const memtable of this.#parts.memtables()) {
      const found = memtable.find(bloomKey, memtable.visible);
      if (found !== undefined) return found.value;
    }
    if (this.#blocks < WORK_AT_ONCE.blocks) return this.#getFromTables(bloomKey);
    this.#yielding ??= nextTurn().then(() => {
      this.#blocks = 0;
      this.#yielding = undefined;
    });
    return this.#yielding.then(() => {
      if (this.#isStopped) throw this.#parts.closed();
      return this.get(key);
    });
  }

  #getFromTables(bloomKey: BloomKey): Eventually<Uint8Array | undefined> {
    const { tables, cache } = this.#parts;
    const { blocks } = cache.counts;
    try {
      const found = tables.current.find(bloomKey);
      this.#blocks += cache.counts.blocks - blocks;
      if (!(found instanceof Promise)) return found?.value;
      const held = tables.hold();
      return found.then((later) => later?.value).finally(() => held.release());
    } catch (error) {
      return Promise.reject(asError(error));
    }
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    const { counts } = this.#parts.cache;
    const held = this.#hold();
    const values: (Uint8Array | undefined)[] = [];
    let waiting: Promise<void>[] = [];
    try {
      let since = { keys: 0, blocks: counts.blocks };
      for (let at = 0; at < keys.length; at++) {
        const isBusy =
          at - since.keys >= WORK_AT_ONCE.keys ||
          counts.blocks - since.blocks >= WORK_AT_ONCE.blocks;
        if (isBusy || waiting.length >= READS_AT_ONCE) {
          await (waiting.length > 0 ? Promise.all(waiting) : nextTurn());
          waiting = [];
          since = { keys: at, blocks: counts.blocks };
        }
        const bloomKey = { key: keys[at]!, hash: bloomHash(keys[at]!) };
        const found = findIn(held.views, bloomKey) ?? held.set.find(bloomKey);
        values.push(found instanceof Promise ? undefined : found?.value);
        if (found instanceof Promise)
          waiting.push(found.then((later) => void (values[at] = later?.value)));
      }
      if (waiting.length > 0) await Promise.all(waiting);
      return values;
    } catch (error) {
      // Wait before the tables are released, because the other reads still use their files.
      await Promise.allSettled(waiting);
      throw error;
    } finally {
      held.release();
    }
  }

  iterate(range: KeyRange): AsyncIterable<StorageEntry> {
    const reverse = range.reverse === true;
    const held = this.#hold();
    const cursors = [
      ...held.views.map(({ memtable, visible }, age) =>
        memtable.cursor({ reverse, rank: Number.MAX_SAFE_INTEGER - age, ...visible }),
      ),
      ...held.set.runs.map(({ tables }) => new TableCursor(tables, range)),
    ];
    const iteration = { held, reading: Promise.resolve() };
    this.#iterations.add(iteration);
    const pages = mergeCursors(cursors, range, this.#parts.onDeletions);
    const entries = eachOfPages(this.#readPages(iteration, pages));
    const ending: AsyncIterableIterator<StorageEntry> = {
      [Symbol.asyncIterator]: () => ending,
      next: () => entries.next(),
      return: async () => {
        await entries.return?.();
        // A generator that has not started runs no `finally`.
        this.#end(iteration);
        return { done: true, value: undefined };
      },
    };
    return ending;
  }

  /** Ends the iterations that their callers have left open. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    const open = [...this.#iterations];
    this.#iterations.clear();
    await Promise.allSettled(open.map(({ reading }) => reading));
    for (const { held } of open) held.release();
  }

  async *#readPages(
    iteration: Iteration,
    pages: ReturnType<typeof mergeCursors>,
  ): AsyncGenerator<StorageEntry[], void, undefined> {
    try {
      for (;;) {
        if (!this.#iterations.has(iteration)) throw this.#parts.closed();
        const next = await (iteration.reading = pages.next());
        if (next.done === true) return;
        yield next.value;
      }
    } finally {
      this.#end(iteration);
    }
  }

  #end(iteration: Iteration): void {
    if (this.#iterations.delete(iteration)) iteration.held.release();
  }

  #hold(): Held {
    const memtables = this.#parts.memtables();
    const tables = this.#parts.tables.hold();
    for (const memtable of memtables) memtable.hold();
    const views = memtables.map((memtable) => ({ memtable, visible: memtable.visible }));
    const release = (): void => {
      tables.release();
      for (const memtable of memtables) memtable.release();
    };
    return { views, set: tables.set, release };
  }
}

function findIn(views: readonly MemtableView[], bloomKey: BloomKey): FoundEntry | undefined {
  for (const { memtable, visible } of views) {
    const found = memtable.find(bloomKey, visible);
    if (found !== undefined) return found;
  }
  return undefined;
}
