import { open, readdir, readFile, stat, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { KvError } from '../../../../core/errors.js';
import { StoreDamage } from '../../../../env/store-damage.js';
import { withDescriptor } from '../../../../host/descriptors.js';
import { unlessMissing } from '../../../../host/file-errors.js';
import { TaskQueue } from '../../../../stdx/task-queue.js';
import { FileDamage, PART_BYTES } from './file-check.js';
import { Manifest, tableName, type ListedTable } from './manifest.js';
import { runCheck } from './run-check.js';
import { tableFailure } from './table-failure.js';
import { TableSet } from './table-set.js';
import { Table, type TableParts } from './table.js';

const OPENS_AT_ONCE = 32;
/** Upper estimates of a table's index and filters, as shares of its size. */
const SHARES = { index: 0.02, filters: 0.04 };

/** A table set, numbered in the order of creation. */
interface Generation {
  readonly number: number;
  readonly set: TableSet;
  readers: number;
}

/** A table that LevelDB has deleted, and the generations that have it. */
interface DroppedTable {
  readonly table: Table;
  readonly first: number;
  readonly last: number;
}

/** A table set whose files stay open until `release`. */
export interface HeldTables {
  readonly set: TableSet;
  release(): void;
}

/**
 * Follows the MANIFEST of an open LevelDB and keeps its tables open.
 *
 * A compaction copies blocks without verifying them, and gives damaged entries a valid checksum.
 * This class therefore verifies the tables that a compaction has replaced, through the descriptors
 * that it still holds, before any read sees the result.
 */
export class LiveTables {
  readonly #parts: TableParts;
  #manifestPath: string;
  #file: FileHandle;
  #manifest = new Manifest();
  readonly #buffer = new Uint8Array(PART_BYTES);
  /** The tables of the current generation, and any that an unfinished refresh has opened. */
  readonly #tables = new Map<number, Table>();
  /** The first generation that has each of them. */
  readonly #firsts = new WeakMap<Table, number>();
  #current: Generation = { number: 0, set: new TableSet([]), readers: 0 };
  /** Earlier generations that still have readers. */
  readonly #earlier = new Set<Generation>();
  #dropped: readonly DroppedTable[] = [];
  #appliedRecords = 0;
  readonly #refreshes = new TaskQueue();
  #loading: Promise<void> | undefined;
  #closing: Promise<unknown> = Promise.resolve();
  /** The size of the dropped tables whose files are being closed. */
  #closingBytes = 0;
  #unread: PromiseWithResolvers<void> | undefined;
  #isStopped = false;
  /** After a failed reopening, the MANIFEST that is open may list deleted tables. */
  #isStale = false;

  private constructor(parts: TableParts, manifestPath: string, file: FileHandle) {
    this.#parts = parts;
    this.#manifestPath = manifestPath;
    this.#file = file;
  }

  /** Call it when LevelDB is open. @throws StoreDamage, KvError KV_STORE_FAILED */
  static async open(parts: TableParts): Promise<LiveTables> {
    const tables = new LiveTables(parts, ...(await openManifest(parts.path)));
    try {
      await tables.refresh();
    } catch (error) {
      await tables.close();
      throw error;
    }
    return tables;
  }

  /** Valid until the next await, unless it is held. */
  get current(): TableSet {
    return this.#current.set;
  }

  hold(): HeldTables {
    const generation = this.#current;
    generation.readers += 1;
    const release = (): void => {
      generation.readers -= 1;
      if (generation.readers === 0 && this.#earlier.delete(generation)) this.#closeUnread();
    };
    return { set: generation.set, release };
  }

  /**
   * Switches to the tables that the MANIFEST lists now. After a failure, readers keep the old ones.
   * @throws StoreDamage, KvError KV_STORE_FAILED
   */
  refresh(): Promise<void> {
    return this.#refreshes.run(() => this.#refresh());
  }

  /** Follows the new MANIFEST that LevelDB starts in `reopen`. Readers keep their tables meanwhile. */
  followReopen(reopen: () => Promise<void>): Promise<void> {
    return this.#refreshes.run(async () => {
      this.#isStale = true;
      await reopen();
      const old = this.#file;
      [this.#manifestPath, this.#file] = await openManifest(this.#parts.path);
      this.#manifest = new Manifest();
      this.#appliedRecords = 0;
      this.#isStale = false;
      await old.close();
    });
  }

  /** The size of the tables that a compaction has added to the current ones, or has just replaced. */
  async extraBytes(): Promise<number> {
    const { path } = this.#parts;
    const closingBytes = this.#closingBytes;
    const { runs } = this.current;
    const names = new Set(await withDescriptor('change', () => readdir(path)));
    for (const { tables } of runs)
      for (const { listed } of tables) names.delete(tableName(listed.number));
    const added = [...names].filter((name) => name.endsWith('.ldb'));
    const files = await Promise.all(added.map((name) => unlessMissing(stat(join(path, name)))));
    return files.reduce((sum, file) => sum + (file?.size ?? 0), closingBytes);
  }

  /** Resolves when the background loading of indexes and filters has ended. */
  async loaded(): Promise<void> {
    await this.#loading;
  }

  /** Closes all files, once their readers have released them. */
  async close(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([this.#refreshes.settled, this.#loading]);
    this.#unread = Promise.withResolvers();
    this.#install(new TableSet([]), [...this.#tables.values()]);
    await this.#unread.promise;
    await Promise.all([this.#closing, this.#file.close()]);
  }

  async #refresh(): Promise<void> {
    if (this.#isStopped || this.#isStale) return;
    await this.#readManifest();
    if (this.#manifest.records === this.#appliedRecords) return;
    await this.#openListed();
    const listed = this.#manifest.tables;
    const dropped = [...this.#tables.values()].filter((table) => !listed.has(table.listed.number));
    for (const table of dropped) await table.verify(this.#buffer);
    const levels: Table[][] = [];
    const add = (table: Table): void => {
      const level = listed.get(table.listed.number)?.level;
      if (level === undefined) return;
      while (levels.length <= level) levels.push([]);
      levels[level]!.push(table);
    };
    // The previous order comes first, which makes sorting cheap.
    const ordered = new Set(this.#current.set.runs.flatMap(({ tables }) => tables));
    for (const table of this.#tables.values()) ordered.add(table);
    ordered.forEach(add);
    this.#install(new TableSet(levels), dropped);
    this.#appliedRecords = this.#manifest.records;
    this.#loading ??= this.#load().finally(() => (this.#loading = undefined));
  }

  async #readManifest(): Promise<void> {
    try {
      const { size } = await this.#file.stat();
      await runCheck(this.#manifest.readOn(size), this.#file.fd, this.#buffer);
    } catch (error) {
      throw tableFailure(this.#manifestPath, error);
    }
  }

  /** Opens the new tables. One that is already gone must have been replaced in a later record. */
  async #openListed(): Promise<void> {
    const { tables: listed } = this.#manifest;
    for (;;) {
      const unopened = [...listed.values()].filter(({ number }) => !this.#tables.has(number));
      for (let i = 0; i < unopened.length; i += OPENS_AT_ONCE)
        await this.#openAll(unopened.slice(i, i + OPENS_AT_ONCE));
      const gone = unopened.filter(({ number }) => !this.#tables.has(number));
      if (gone.length === 0) return;
      await this.#readManifest();
      const missing = gone.find(({ number }) => listed.has(number));
      if (missing !== undefined) {
        const path = join(this.#parts.path, tableName(missing.number));
        throw tableFailure(path, new FileDamage('is missing'));
      }
    }
  }

  async #openAll(unopened: readonly ListedTable[]): Promise<void> {
    const opened = await Promise.allSettled(
      unopened.map(async (listed) => {
        const table = await Table.open(this.#parts, listed);
        if (table === undefined) return;
        this.#tables.set(listed.number, table);
        this.#firsts.set(table, this.#current.number + 1);
      }),
    );
    for (const result of opened) if (result.status === 'rejected') throw result.reason;
  }

  #install(set: TableSet, dropped: readonly Table[]): void {
    const last = this.#current.number;
    if (this.#current.readers > 0) this.#earlier.add(this.#current);
    this.#current = { number: last + 1, set, readers: 0 };
    for (const { listed } of dropped) this.#tables.delete(listed.number);
    this.#dropped = [
      ...this.#dropped,
      ...dropped.map((table) => ({ table, first: this.#firsts.get(table) ?? 0, last })),
    ];
    this.#closeUnread();
  }

  #closeUnread(): void {
    const read = [...this.#earlier].map(({ number }) => number);
    const isRead = ({ first, last }: DroppedTable): boolean =>
      read.some((n) => n >= first && n <= last);
    const close = async ({ table }: DroppedTable): Promise<void> => {
      this.#closingBytes += table.listed.bytes;
      await table.close().finally(() => (this.#closingBytes -= table.listed.bytes));
    };
    const closing = this.#dropped.filter((one) => !isRead(one)).map(close);
    this.#dropped = this.#dropped.filter(isRead);
    // Closing a file that was only read can lose nothing.
    this.#closing = Promise.allSettled([this.#closing, ...closing]).then(() => undefined);
    if (read.length === 0) this.#unread?.resolve();
  }

  /** Loads indexes, and then filters, one table at a time and as far as the cache has room. */
  async #load(): Promise<void> {
    for (let loaded: TableSet | undefined; loaded !== this.#current.set && !this.#isStopped;) {
      const held = this.hold();
      loaded = held.set;
      try {
        await this.#loadSet(loaded);
      } finally {
        held.release();
      }
    }
  }

  async #loadSet(set: TableSet): Promise<void> {
    const { cache } = this.#parts;
    for (const part of ['index', 'filters'] as const)
      for (const { level, tables } of set.runs)
        for (const table of tables) {
          if (this.#isStopped || set !== this.#current.set) return;
          if (table[part] !== undefined) continue;
          const minLevel = part === 'index' ? 0 : level + 1;
          if (!cache.makeRoom(table.listed.bytes * SHARES[part], minLevel)) break;
          try {
            if (part === 'index') await table.loadIndex();
            else cache.keepFilters(table, await table.readFilters(), level);
          } catch (error) {
            // A read that needs the index meets the error itself, and the table check reports a
            // damaged filter.
            if (!(error instanceof KvError)) throw error;
            if (part === 'filters' && error instanceof StoreDamage)
              cache.keepFilters(table, new Uint8Array(0), level);
          }
        }
  }
}

async function openManifest(folder: string): Promise<[path: string, file: FileHandle]> {
  let path = join(folder, 'CURRENT');
  try {
    path = join(folder, (await readFile(path, 'utf8')).trim());
    return [path, await open(path, 'r')];
  } catch (error) {
    throw tableFailure(path, error);
  }
}
