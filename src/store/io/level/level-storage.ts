import { performance } from 'node:perf_hooks';
import { ClassicLevel } from 'classic-level';
import { KvError } from '../../../core/errors.js';
import type {
  BatchOperation,
  KeyRange,
  Storage,
  StorageEntry,
  StorageFigures,
  StorageOptions,
} from '../../../env/storage.js';
import { StoreDamage } from '../../../env/store-damage.js';
import { awaitedShortage } from '../../../host/descriptors.js';
import { lackedRoom } from '../../../host/full-disk.js';
import { syncDirectory } from '../../../host/directories.js';
import { findingCompactor } from '../../../host/compactor-priority.js';
import { isIoLate, trackCompaction } from '../../../host/pending-io.js';
import { sharedDelayMs } from '../../../host/system-clock.js';
import type { Eventually } from '../../../stdx/eventually.js';
import { TaskQueue } from '../../../stdx/task-queue.js';
import { CompactionSteps } from './compaction-steps.js';
import { noteDamage, refuseNotedDamage } from './damage-note.js';
import { flushLog } from './flush-log.js';
import { failed, openError } from './level-errors.js';
import { readLevels } from './level-figures.js';
import { LevelReader } from './level-reader.js';
import { Memtable, SpareChunks } from './memtable.js';
import { isShortage, outlastShortage } from './outlast-shortage.js';
import { refuseDamagedWriteLog } from './tables/check-tables.js';
import { LiveTables } from './tables/live-tables.js';
import { TableCache } from './tables/table-cache.js';
import { removeUnlistedTables } from './tables/unlisted-tables.js';
import { WriteBuffer, type Level } from './write-buffer.js';

/** LevelDB reads tables only to compact them, so it gets the smallest caches that it accepts. */
const LEVEL_CACHES = { cacheSize: 64 * 1024, maxOpenFiles: 74 };

/**
 * How often to look for finished compactions. The files that they replace stay open until then. Only
 * a change of the tables starts a compaction, so the time doubles while none is owed.
 */
const REFRESH_MS = { min: 500, max: 8_000 };
/** A small reserve is used up sooner by those files, so the first look comes after a millisecond for each MiB. */
const RESERVE_BYTES_PER_MS = 1024 * 1024;
const SOONEST_REFRESH_MS = 20;
/** LevelDB compacts from this many tables in level 0, and from 10 MiB in level 1, 100 in level 2, and so on. */
const COMPACTS_FROM = { tables: 4, bytes: 1024 * 1024, growth: 10 };
/** The shortest time between two compactions that iterations cause. */
const PURGE_EVERY_MS = 60_000;
/** A flush starts at this share of the write buffer, before LevelDB would start its own. */
const FLUSH_SHARE = 0.75;

const PROPERTIES = ['leveldb.stats', 'leveldb.approximate-memory-usage'];
const LEVELS = 7;

/**
 * Bounds a range below all keys. Compacting that range flushes the memtable without rewriting any
 * table.
 */
const NOTHING = new Uint8Array(0);

interface OpenedLevel {
  readonly level: Level;
  readonly tables: LiveTables;
  readonly cache: TableCache;
}

/**
 * Implements Storage on LevelDB, which writes, merges and compacts the tables. Reads never reach
 * it: `LevelReader` serves them (see docs/internals/adr/0023-we-read-the-tables-ourselves.md).
 */
export class LevelStorage implements Storage {
  readonly #path: string;
  readonly #level: Level;
  readonly #tables: LiveTables;
  readonly #cache: TableCache;
  readonly #flushBytes: number;
  readonly #refreshMs: number;
  readonly #writes: WriteBuffer;
  readonly #reader: LevelReader;
  #timer: NodeJS.Timeout | undefined;
  /** The first memtable takes the writes. The others are being flushed. */
  #memtables: readonly Memtable[];
  readonly #spare: SpareChunks;
  readonly #flushes = new TaskQueue();
  readonly #compactions = new TaskQueue();
  readonly #steps: CompactionSteps;
  readonly #options: StorageOptions;
  readonly #closing = new AbortController();
  /** Set from when LevelDB is closed for a reopening until it has all writes again. */
  #reopening: PromiseWithResolvers<void> | undefined;
  #reopenings = 0;
  #unlocked: Promise<unknown> | undefined;
  #isFollowing = false;
  #purging: Promise<void> | undefined;
  #nextPurgeMs = 0;
  /** Once set, all writes fail with this error. */
  #failure: KvError | undefined;
  /** Once set, reads fail too: the storage is closed, or its tables can no longer be trusted. */
  #stopped: KvError | undefined;
  #closed: Promise<void> | undefined;

  private constructor(
    path: string,
    options: StorageOptions,
    { level, tables, cache }: OpenedLevel,
  ) {
    this.#path = path;
    this.#options = options;
    this.#level = level;
    this.#tables = tables;
    this.#cache = cache;
    this.#flushBytes = options.writeBufferBytes * FLUSH_SHARE;
    this.#spare = new SpareChunks(options.writeBufferBytes);
    this.#memtables = [new Memtable(this.#spare)];
    const reserveMs = (options.reserveBytes ?? 0) / RESERVE_BYTES_PER_MS || Infinity;
    this.#refreshMs = Math.min(REFRESH_MS.min, Math.max(SOONEST_REFRESH_MS, reserveMs));
    this.#writes = new WriteBuffer({
      level,
      memtables: () => this.#memtables,
      recover: (error, rewrite) => this.#recover(error, rewrite),
      describe: (cause) => failed('write a batch', cause),
    });
    this.#steps = new CompactionSteps({
      path,
      options,
      tables,
      closing: this.#closing.signal,
      compact: (gte, lt) => this.#compactions.run(() => this.#compactAndRefresh(gte, lt)),
      touch: (key) => this.#writes.check(key),
    });
    this.#reader = new LevelReader({
      memtables: () => this.#memtables,
      tables,
      cache,
      onDeletions: (first, last) => {
        this.#purge(first, last);
      },
      closed: closedError,
    });
    this.#followAfter(this.#refreshMs);
  }

  /** @throws KvError KV_STORE_FAILED, KV_DATA_DIR_LOCKED */
  static async open(path: string, options: StorageOptions): Promise<LevelStorage> {
    await refuseNotedDamage(path);
    if (options.checksWriteLog === true) await refuseDamagedWriteLog(path);
    const level: Level = new ClassicLevel(path, { keyEncoding: 'view', valueEncoding: 'view' });
    try {
      await openLevel(level, options);
    } catch (error) {
      throw openError(path, error);
    }
    const cache = new TableCache(options.cacheBytes);
    const usesDamagedBlocks = options.usesDamagedBlocks ?? ((): boolean => false);
    try {
      const tables = await LiveTables.open({ path, cache, usesDamagedBlocks });
      return new LevelStorage(path, options, { level, tables, cache });
    } catch (error) {
      await level.close();
      throw error;
    }
  }

  get(key: Uint8Array): Eventually<Uint8Array | undefined> {
    return this.#stopped === undefined ? this.#reader.get(key) : Promise.reject(this.#stopped);
  }

  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    return this.#stopped === undefined ? this.#reader.getMany(keys) : Promise.reject(this.#stopped);
  }

  async write(
    operations: readonly BatchOperation[],
    options: { readonly sync: boolean },
  ): Promise<void> {
    const failure = this.#stopped ?? this.#failure ?? this.#writes.failure;
    if (failure !== undefined) throw failure;
    const memtable = this.#memtables[0]!;
    // No read may see a synced write before it is durable.
    const batch = memtable.add(operations, { isHidden: options.sync });
    const written = options.sync ? this.#writes.submit(options) : this.#writes.changed();
    const earlierFlush = memtable.sizeBytes < this.#flushBytes ? undefined : this.#flushes.settled;
    if (earlierFlush !== undefined)
      this.flush().catch((error: unknown) => {
        this.#failure ??= error instanceof KvError ? error : failed('flush its memtable', error);
      });
    if (written !== undefined) await written;
    if (options.sync) memtable.reveal(batch);
    // Waiting for the earlier flush bounds the number of memtables.
    if (earlierFlush !== undefined) await earlierFlush;
  }

  /** LevelDB never forgets that it could not open or write a file, so it is reopened. Reads do not need it. */
  async #recover(error: unknown, rewrite: () => Promise<void>): Promise<void> {
    if (!isShortage(error)) throw error;
    const lacksRoom = lackedRoom(error) !== undefined;
    try {
      await outlastShortage(this.#path, this.#closing.signal, async () => {
        this.#reopening ??= Promise.withResolvers();
        this.#reopenings += 1;
        // Its own compactions may have filled the disk, with replaced tables and unfinished ones.
        if (lacksRoom) await this.#refresh();
        await this.#tables.followReopen(async () => {
          await this.#level.close();
          if (lacksRoom) await removeUnlistedTables(this.#path);
          await openLevel(this.#level, this.#options);
        });
        await rewrite();
        await syncDirectory(this.#path);
      });
    } finally {
      this.#reopening?.resolve();
      this.#reopening = undefined;
    }
  }

  /** `getProperty` blocks on a mutex that LevelDB holds during some I/O, so a thread waits for it first. */
  async #whenUnlocked(): Promise<void> {
    await (this.#unlocked ??= this.approximateSize({ gte: NOTHING, lt: NOTHING }).finally(
      () => (this.#unlocked = undefined),
    ));
    await this.#reopening?.promise;
  }

  iterate(range: KeyRange): AsyncIterable<StorageEntry> {
    if (this.#stopped !== undefined) throw this.#stopped;
    return this.#reader.iterate(range);
  }

  async approximateSize({ gte, lt }: KeyRange): Promise<number> {
    try {
      if (this.#reopening !== undefined) await this.#reopening.promise;
      return await this.#level.approximateSize(gte, lt);
    } catch (error) {
      throw failed('measure a range', error);
    }
  }

  async properties(): Promise<Readonly<Record<string, string>>> {
    // An operator who inspects a stalled node must get the rest of its details.
    if (isIoLate()) return {};
    await this.#whenUnlocked();
    const names = [...PROPERTIES];
    for (let level = 0; level < LEVELS; level++) names.push(`leveldb.num-files-at-level${level}`);
    try {
      return Object.fromEntries(names.map((name) => [name, this.#level.getProperty(name)]));
    } catch (error) {
      throw failed('read its statistics', error);
    }
  }

  async figures(): Promise<StorageFigures> {
    await this.#whenUnlocked();
    try {
      const stats = this.#level.getProperty('leveldb.stats');
      let memoryBytes = Number(this.#level.getProperty('leveldb.approximate-memory-usage'));
      for (const { sizeBytes } of [this.#cache, ...this.#memtables]) memoryBytes += sizeBytes;
      return { levels: readLevels(stats, this.#tables.current.runs), memoryBytes };
    } catch (error) {
      throw failed('read its statistics', error);
    }
  }

  levelBytes(): readonly number[] {
    const bytes = Array.from({ length: LEVELS }, () => 0);
    for (const { level, tables } of this.#tables.current.runs)
      for (const { listed } of tables) bytes[level]! += listed.bytes;
    return bytes;
  }

  tableSizes(): ReturnType<Storage['tableSizes']> {
    const largestTableBytes = this.#tables.current.largestBytes;
    return { tableBytes: this.#options.maxFileBytes, largestTableBytes };
  }

  compactingBytes(): Promise<number> {
    return this.#tables.extraBytes();
  }

  /** Data blocks decoded and bytes read from tables so far, by lookups and iterations. */
  readCounts(): { readonly blocks: number; readonly bytes: number } {
    return { ...this.#cache.counts };
  }

  /** Resolves when the cache holds the indexes and filters that it has room for. */
  async warmed(): Promise<void> {
    await this.#tables.loaded();
  }

  async compact(range: Pick<KeyRange, 'gte' | 'lt'>): Promise<void> {
    await this.flush();
    await this.#steps.compact(range);
  }

  async #compactAndRefresh(gte: Uint8Array, lt: Uint8Array): Promise<void> {
    await trackCompaction(this.#compact(gte, lt));
    await this.#refresh();
  }

  async #compact(gte: Uint8Array, lt: Uint8Array): Promise<void> {
    try {
      if (this.#reopening !== undefined) await this.#reopening.promise;
      await findingCompactor(() => this.#level.compactRange(gte, lt));
    } catch (error) {
      throw failed('compact a range', error);
    }
  }

  /** Compacts a range of deleted keys, so that later iterations need not step over them. */
  #purge(first: Uint8Array, last: Uint8Array): void {
    const nowMs = performance.now();
    if (this.#stopped !== undefined || nowMs < this.#nextPurgeMs) return;
    this.#nextPurgeMs = nowMs + PURGE_EVERY_MS;
    this.#purging ??= this.compact({ gte: first, lt: last })
      // LevelDB fails the next write after a failed compaction, and `#refresh` keeps any damage.
      .catch(() => undefined)
      .finally(() => (this.#purging = undefined));
  }

  async flush(): Promise<void> {
    if (this.#stopped !== undefined) throw this.#stopped;
    const frozen = this.#memtables;
    const submitted = this.#writes.submit();
    this.#memtables = [new Memtable(this.#spare), ...frozen];
    // If this flush fails, the next one covers these memtables too.
    await this.#flushes.run(async () => {
      await submitted;
      for (let seen = -1; seen !== this.#reopenings;) {
        // A reopening deletes LevelDB's logs too, so their absence would not prove a flush.
        await this.#reopening?.promise;
        seen = this.#reopenings;
        await flushLog(this.#path, {
          switchLog: () => this.#compact(NOTHING, NOTHING),
          betweenWrites: (step) => this.#writes.inTurn(step),
          recover: async () => {
            const hasWaited = await outlastShortage(this.#path, this.#closing.signal).catch(
              (cause: unknown) => {
                throw failed('flush its memtable', cause);
              },
            );
            await this.#writes.check();
            return hasWaited;
          },
        });
        await this.#refresh();
      }
      for (const memtable of this.#memtables) if (frozen.includes(memtable)) memtable.release();
      this.#memtables = this.#memtables.filter((memtable) => !frozen.includes(memtable));
      // Writers wait for the flush, so they cannot outrun these compactions.
      await this.#steps.forestall();
    });
  }

  #followAfter(delayMs: number): void {
    clearTimeout(this.#timer);
    if (this.#closing.signal.aborted) return;
    this.#timer = setTimeout(() => {
      const nextMs = this.#owesCompaction() ? this.#refreshMs : 2 * delayMs;
      this.#followAfter(Math.min(REFRESH_MS.max, nextMs));
      void this.#followCompactions();
    }, sharedDelayMs(delayMs)).unref();
  }

  #owesCompaction(): boolean {
    const { tables, bytes, growth } = COMPACTS_FROM;
    if (this.#tables.current.runs.filter(({ level }) => level === 0).length >= tables) return true;
    return this.levelBytes().some((held, level) => level > 0 && held >= bytes * growth ** level);
  }

  async #followCompactions(): Promise<void> {
    if (this.#isFollowing) return;
    this.#isFollowing = true;
    // Reads go on with the tables that they have, and the next flush reports a lasting failure.
    await this.#refresh().catch(() => undefined);
    // A write of the record log may wait for the room that a failed compaction holds. Only a write
    // to LevelDB finds that failure, and the check keeps any other error for the next one.
    if (this.#options.reserveBytes !== undefined && awaitedShortage() !== undefined)
      await this.#writes.check().catch(() => undefined);
    this.#isFollowing = false;
  }

  async #refresh(): Promise<void> {
    try {
      const before = this.#tables.current;
      await this.#tables.refresh();
      if (this.#tables.current !== before) this.#followAfter(this.#refreshMs);
    } catch (error) {
      if (error instanceof StoreDamage && !(this.#stopped instanceof StoreDamage)) {
        this.#stopped = error;
        await noteDamage(this.#path, error.message);
      }
      throw error;
    }
  }

  close(): Promise<void> {
    return (this.#closed ??= this.#close());
  }

  async #close(): Promise<void> {
    this.#stopped ??= closedError();
    this.#closing.abort();
    clearTimeout(this.#timer);
    await Promise.all([this.#reader.stop(), this.#flushes.settled, this.#purging]);
    await this.#writes.drained();
    await this.#level.close();
    // A last compaction may have copied damage. If so, the note fails the next open.
    await this.#refresh().catch(() => undefined);
    await this.#tables.close();
  }
}

function openLevel(level: Level, options: StorageOptions): Promise<void> {
  const { writeBufferBytes: writeBufferSize, maxFileBytes: maxFileSize } = options;
  return findingCompactor(() => level.open({ writeBufferSize, maxFileSize, ...LEVEL_CACHES }));
}

function closedError(): KvError {
  return new KvError('KV_STORE_FAILED', 'The store is closed');
}
