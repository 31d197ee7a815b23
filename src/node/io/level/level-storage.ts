import { ClassicLevel, type Iterator } from 'classic-level';
import { KvError } from '../../../core/errors.js';
import type {
  BatchOperation,
  HeadEntry,
  KeyRange,
  LevelFigures,
  Storage,
  StorageEntry,
  StorageFigures,
  StorageOptions,
  ValueHead,
} from '../../../env/storage.js';
import { StoreDamage } from '../../../env/store-damage.js';
import { wholeHead, wholeHeads } from '../../../env/whole-head.js';
import { compareBytes } from '../../../stdx/bytes.js';
import { eachOfPages } from '../../../stdx/each-of-pages.js';
import { withLimitAdvice } from '../files/full-disk.js';
import { InlineReads } from '../files/inline-reads.js';
import { flushLog } from './flush-log.js';
import { offHeap, WriteBuffer, type Level } from './write-buffer.js';

type LevelIterator = Iterator<Level, Uint8Array, Uint8Array>;

/** An iterator page ends at whichever of these limits it reaches first. */
const PAGE_ENTRIES = 1000;
const PAGE_BYTES = 256 * 1024;
/** Maximum open table files. This exceeds the table count at every tested data size. */
const OPEN_FILES = 4096;

/** Up to this many lookups cost less than a round trip through the thread pool. */
const INLINE_KEYS = 4;

const PROPERTIES = ['leveldb.stats', 'leveldb.approximate-memory-usage'];
const LEVELS = 7;

/**
 * Bounds a range below all keys. Compacting that range flushes the memtable without rewriting any
 * table.
 */
const NOTHING = new Uint8Array(0);

/** Implements Storage on LevelDB. */
export class LevelStorage implements Storage {
  readonly #path: string;
  readonly #level: Level;
  readonly #sparse = new SparseLookup(async (gte, lte, limit) => {
    const iterator = this.#level.iterator({ gte, lte, limit, highWaterMarkBytes: PAGE_BYTES });
    const found: [Uint8Array, Uint8Array][] = [];
    try {
      // The byte limit can cut a page short, so only an empty page marks the end.
      while (found.length < limit) {
        const page = await iterator.nextv(limit - found.length);
        if (page.length === 0) break;
        found.push(...page);
      }
      return found;
    } finally {
      await iterator.close();
    }
  });
  readonly #inline = new InlineReads();
  readonly #writes: WriteBuffer;

  private constructor(path: string, level: Level) {
    this.#path = path;
    this.#level = level;
    this.#writes = new WriteBuffer(level, (cause) => failed('write a batch', cause));
  }

  /** @throws KvError KV_STORE_FAILED, KV_DATA_DIR_LOCKED */
  static async open(path: string, options: StorageOptions): Promise<LevelStorage> {
    const level: Level = new ClassicLevel(path, { keyEncoding: 'view', valueEncoding: 'view' });
    const { cacheBytes: cacheSize, writeBufferBytes: writeBufferSize } = options;
    const maxFileSize = options.maxFileBytes;
    try {
      await level.open({ cacheSize, writeBufferSize, maxFileSize, maxOpenFiles: OPEN_FILES });
    } catch (error) {
      throw openError(path, error);
    }
    return new LevelStorage(path, level);
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    if (this.#writes.isBehind([key])) await this.#writes.submit();
    try {
      return plain(await this.#level.get(key));
    } catch (error) {
      throw failed('read a key', error);
    }
  }

  async getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    if (this.#writes.isBehind(keys)) await this.#writes.submit();
    try {
      if (keys.length <= INLINE_KEYS && this.#inline.begin()) return this.#getInline(keys);
      const few = await this.#sparse.find(keys);
      if (few !== undefined) return few.map(plain);
      const values = await this.#level.getMany(keys.map(offHeap));
      for (let i = 0; i < values.length; i++) values[i] = plain(values[i]);
      return values;
    } catch (error) {
      throw failed('read keys', error);
    }
  }

  #getInline(keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    try {
      return keys.map((key) => plain(this.#level.getSync(offHeap(key))));
    } finally {
      this.#inline.end();
    }
  }

  async getHeads(keys: readonly Uint8Array[]): Promise<readonly (ValueHead | undefined)[]> {
    return (await this.getMany(keys)).map(wholeHead);
  }

  write(operations: readonly BatchOperation[], options: { readonly sync: boolean }): Promise<void> {
    return this.#writes.write(operations, options);
  }

  iterate({ gte, lt, reverse = false, limit = -1 }: KeyRange): AsyncIterable<StorageEntry> {
    const snapshot = (): LevelIterator => {
      try {
        return this.#level.iterator({ gte, lt, reverse, limit, highWaterMarkBytes: PAGE_BYTES });
      } catch (error) {
        throw failed('iterate', error);
      }
    };
    if (!this.#writes.isBehind()) return eachOfPages(pages(snapshot()));
    // Later writes queue behind the snapshot, so it shows the state at this call.
    const submitted = this.#writes.submit();
    return eachOfPages(pages(this.#writes.inTurn(() => submitted.then(snapshot))));
  }

  iterateHeads(range: KeyRange): AsyncIterable<HeadEntry> {
    return wholeHeads(this.iterate(range));
  }

  async approximateSize({ gte, lt }: KeyRange): Promise<number> {
    try {
      return await this.#level.approximateSize(gte, lt);
    } catch (error) {
      throw failed('measure a range', error);
    }
  }

  async properties(): Promise<Readonly<Record<string, string>>> {
    const names = [...PROPERTIES];
    for (let level = 0; level < LEVELS; level++) names.push(`leveldb.num-files-at-level${level}`);
    try {
      return Object.fromEntries(names.map((name) => [name, this.#level.getProperty(name)]));
    } catch (error) {
      throw failed('read its statistics', error);
    }
  }

  async figures(): Promise<StorageFigures> {
    try {
      const stats = this.#level.getProperty('leveldb.stats');
      const tables = this.#level.getProperty('leveldb.sstables');
      const memoryBytes = Number(this.#level.getProperty('leveldb.approximate-memory-usage'));
      return { levels: readLevels(stats, tables), memoryBytes };
    } catch (error) {
      throw failed('read its statistics', error);
    }
  }

  logUpkeep(): undefined {
    return undefined;
  }

  logFigures(): undefined {
    return undefined;
  }

  async compact({ gte, lt }: Pick<KeyRange, 'gte' | 'lt'>): Promise<void> {
    if (this.#writes.isBehind()) await this.#writes.submit();
    await this.#compact(gte, lt);
  }

  async #compact(gte: Uint8Array, lt: Uint8Array): Promise<void> {
    try {
      await this.#level.compactRange(gte, lt);
    } catch (error) {
      throw failed('compact a range', error);
    }
  }

  async flush(): Promise<void> {
    await this.#writes.submit();
    await flushLog(this.#path, {
      switchLog: () => this.#compact(NOTHING, NOTHING),
      betweenWrites: (step) => this.#writes.inTurn(step),
    });
  }

  async close(): Promise<void> {
    await this.#writes.drained();
    await this.#level.close();
  }
}

async function* pages(
  snapshot: LevelIterator | Promise<LevelIterator>,
): AsyncGenerator<StorageEntry[], void, undefined> {
  const iterator = await snapshot;
  try {
    for (;;) {
      const page = await iterator.nextv(PAGE_ENTRIES);
      if (page.length === 0) return;
      yield page.map((entry) => ({ key: plain(entry[0]), value: plain(entry[1]) }));
    }
  } catch (error) {
    throw failed('iterate', error);
  } finally {
    await iterator.close();
  }
}

/**
 * Views a Buffer as a plain Uint8Array, because Buffer's `slice` shares memory instead of copying.
 */
function plain<T extends Uint8Array | undefined>(bytes: T): T | Uint8Array {
  return bytes === undefined
    ? bytes
    : new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function openError(path: string, error: unknown): KvError {
  const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
  if (codeOf(cause) === 'LEVEL_LOCKED') {
    const message = `${path} is in use by another process: stop it, or give this node its own directory`;
    return new KvError('KV_DATA_DIR_LOCKED', message, { cause });
  }
  const reason = textOf(cause)
    .replaceAll(`${path}/`, '')
    .replace(/^IO error: /, '');
  const message = `The store in ${path} cannot be opened: ${reason}`;
  if (isDamage(cause)) return new StoreDamage(message, cause);
  return new KvError('KV_STORE_FAILED', withLimitAdvice(message, cause), { cause });
}

function failed(what: string, cause: unknown): KvError {
  const message = `The store cannot ${what}: ${textOf(cause)}`;
  if (isDamage(cause)) return new StoreDamage(message, cause);
  return new KvError('KV_STORE_FAILED', withLimitAdvice(message, cause), { cause });
}

/** True for a missing, truncated or corrupt file, but not for permission errors or a full disk. */
function isDamage(cause: unknown): boolean {
  const code = codeOf(cause);
  if (code === 'LEVEL_CORRUPTION' || code === 'LEVEL_NOT_FOUND') return true;
  // `getSync` gives its I/O errors no code.
  const isIoError = code === 'LEVEL_IO_ERROR' || textOf(cause).startsWith('IO error: ');
  // LevelDB reports a truncated table as an invalid argument.
  return (
    isIoError &&
    /: (?:No such file or directory|Invalid argument|Input\/output error)$/.test(textOf(cause))
  );
}

function codeOf(error: unknown): unknown {
  return error instanceof Error && 'code' in error ? error.code : undefined;
}

function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

const MIB = 1024 * 1024;
/** `  1        5        5         0        5         6`: level, files, MiB, seconds, MiB read, MiB written. */
const STATS_LINE = /^ *(\d+) +\d+ +\d+ +\d+ +(\d+) +(\d+)$/;
const LEVEL_LINE = /^--- level (\d+) ---$/;
/** ` 17:123['a' .. 'd']`: file number, size in bytes and escaped key range. */
const TABLE_LINE = /^ \d+:(\d+)\[/;

/**
 * Parses per-level statistics from `leveldb.stats` and `leveldb.sstables`. Omits levels with no
 * files and no I/O.
 */
function readLevels(stats: string, tables: string): readonly LevelFigures[] {
  const levels = new Map<number, { -readonly [K in keyof LevelFigures]: LevelFigures[K] }>();
  const at = (level: number): { -readonly [K in keyof LevelFigures]: LevelFigures[K] } => {
    const known = levels.get(level);
    if (known !== undefined) return known;
    const fresh = { level, files: 0, bytes: 0, readBytes: 0, writtenBytes: 0 };
    levels.set(level, fresh);
    return fresh;
  };
  for (const line of stats.split('\n')) {
    const [, level, read, written] = STATS_LINE.exec(line) ?? [];
    if (level === undefined) continue;
    at(Number(level)).readBytes = Number(read) * MIB;
    at(Number(level)).writtenBytes = Number(written) * MIB;
  }
  let current = 0;
  for (const line of tables.split('\n')) {
    const [, level] = LEVEL_LINE.exec(line) ?? [];
    if (level !== undefined) current = Number(level);
    const [, bytes] = TABLE_LINE.exec(line) ?? [];
    if (bytes === undefined) continue;
    at(current).files += 1;
    at(current).bytes += Number(bytes);
  }
  return [...levels.values()].sort((a, b) => a.level - b.level);
}

/** Returns up to `limit` entries from `first` to `last` inclusive, in order. */
type EntriesBetween = (
  first: Uint8Array,
  last: Uint8Array,
  limit: number,
) => Promise<readonly (readonly [Uint8Array, Uint8Array])[]>;

/** Below this many keys, point lookups are just as fast. */
const LEAST_KEYS = 64;
/** Minimum ratio of requested keys to entries in their range for a scan to be used. */
const KEYS_PER_ENTRY = 8;
/** The most lookups that skip the scan. The number doubles with each dense range in a row. */
const PASSED_OVER = 64;

/**
 * Looks up many ascending keys with one range scan. While a store is being loaded the range is
 * nearly empty, and a scan costs a tenth as much as point lookups.
 */
export class SparseLookup {
  readonly #between: EntriesBetween;
  #passOver = 0;
  #nextPassOver = 0;

  constructor(between: EntriesBetween) {
    this.#between = between;
  }

  /** Returns undefined if the range is dense, or the keys are too few or not ascending. */
  async find(
    keys: readonly Uint8Array[],
  ): Promise<readonly (Uint8Array | undefined)[] | undefined> {
    const [first, last] = [keys[0], keys.at(-1)];
    if (keys.length < LEAST_KEYS || first === undefined || last === undefined) return undefined;
    if (!areAscending(keys)) return undefined;
    if (this.#passOver > 0) {
      this.#passOver -= 1;
      return undefined;
    }
    const most = Math.floor(keys.length / KEYS_PER_ENTRY);
    const entries = await this.#between(first, last, most + 1);
    if (entries.length > most) {
      this.#passOver = this.#nextPassOver;
      this.#nextPassOver = Math.min(PASSED_OVER, 2 * this.#nextPassOver + 1);
      return undefined;
    }
    this.#nextPassOver = 0;
    let next = 0;
    return keys.map((key) => {
      while (next < entries.length && compareBytes(entries[next]![0], key) < 0) next += 1;
      const entry = entries[next];
      return entry !== undefined && compareBytes(entry[0], key) === 0 ? entry[1] : undefined;
    });
  }
}

function areAscending(keys: readonly Uint8Array[]): boolean {
  for (let i = 1; i < keys.length; i++) if (compareBytes(keys[i - 1]!, keys[i]!) >= 0) return false;
  return true;
}
