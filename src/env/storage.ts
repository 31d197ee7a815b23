import type { LogFigures } from '../core/views/log-views.js';

/** One change of a batch. */
export type BatchOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: Uint8Array };

/** A range of keys, in byte order. */
export interface KeyRange {
  /** First key that is in. */
  readonly gte: Uint8Array;
  /** First key that is out. */
  readonly lt: Uint8Array;
  readonly reverse?: boolean | undefined;
  readonly limit?: number | undefined;
}

export interface StorageEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export interface HeadEntry {
  readonly key: Uint8Array;
  readonly head: ValueHead;
}

/** A value, or what is kept of it in a second place. */
export interface ValueHead {
  /** Length of the value. */
  readonly length: number;
  /** The value; or, when that is longer, its first bytes and its checksum (`RECORD_HEAD`). */
  readonly bytes: Uint8Array;
}

/**
 * An ordered map of bytes that survives a crash (LevelDB in production).
 * A batch is atomic, and batches are applied in the order of the calls; with `sync` it is durable before the promise resolves, though not
 * the unsynced ones before it: of those a crash may take any. After a failed write every later write fails too.
 */
export interface Storage {
  get(key: Uint8Array): Promise<Uint8Array | undefined>;
  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>;
  /**
   * What tells the values of records from others, without reading them; small ones are given whole. `forWrite`: these keys are about to be
   * written.
   */
  getHeads(
    keys: readonly Uint8Array[],
    forWrite?: boolean,
  ): Promise<readonly (ValueHead | undefined)[]>;
  write(batch: readonly BatchOperation[], options: { readonly sync: boolean }): Promise<void>;
  /** Entries in order, from a snapshot taken at the call; read in pages, so that memory stays bounded. */
  iterate(range: KeyRange): AsyncIterable<StorageEntry>;
  /** The same with heads in place of values. */
  iterateHeads(range: KeyRange): AsyncIterable<HeadEntry>;
  /** Bytes on disk of a range, roughly. */
  approximateSize(range: KeyRange): Promise<number>;
  /** Figures of the engine for people: levels, files, bytes. */
  properties(): Promise<Readonly<Record<string, string>>>;
  /** The same as numbers. */
  figures(): Promise<StorageFigures>;
  /** What the log of its values has and does; undefined when they lie in its tables. */
  logFigures(): LogFigures | undefined;
  /** Undefined without a record log. */
  logUpkeep(): LogUpkeep | undefined;
  /**
   * Writes what is in memory to tables, and the tables of a range anew, without what was replaced and deleted in it. It cannot be
   * cancelled, and reads and writes go on meanwhile.
   */
  compact(range: Pick<KeyRange, 'gte' | 'lt'>): Promise<void>;
  /**
   * When it resolves, all that was written before the call is in synced tables: no crash can take it, also what was written without `sync`. Reads
   * and writes go on meanwhile. @throws KvError KV_STORE_FAILED when that is not certain
   */
  flush(): Promise<void>;
  close(): Promise<void>;
}

/** What a store asks of its record log besides reads and writes. */
export interface LogUpkeep {
  /** Collects the garbage that exists now; resolves early on the signal. @throws KvError KV_STORE_FAILED */
  reclaim(signal: AbortSignal): Promise<void>;
  /** Whether the index can be rebuilt from the log without loss. */
  isRebuildable(): boolean;
  /** Sets the listener for corrupt records that keep garbage collection from deleting a segment. */
  onCorruptRecord(listener: (dataKey: Uint8Array) => void): void;
  /** Resolves with the first damage found in the index. */
  indexDamage(): Promise<string>;
  /** Stops all writes and garbage collection: a decision based on a damaged index must not reach the log. */
  reportIndexDamage(detail: string): void;
  /** Reports damage if the index, and not the log, is why this record reads as corrupt. @throws KvError KV_STORE_FAILED */
  checkEntry(key: Uint8Array): Promise<void>;
}

/** A file of a log folder, and its length. */
export interface LogFile {
  readonly name: string;
  readonly bytes: number;
}

/**
 * A folder of files that are written at their end and read anywhere.
 * What a call resolved for is durable, names included. Of what was under way in a crash, any part may be there. After a failed change every
 * later change fails too, until the folder is opened again.
 */
export interface LogFolder {
  list(): Promise<readonly LogFile[]>;
  /** Makes a file that is not there yet. */
  create(name: string, content: Uint8Array): Promise<void>;
  write(name: string, position: number, content: Uint8Array): Promise<void>;
  /** The bytes from a position on; fewer when the file ends before. @throws StoreDamage when the file is gone or a part of it cannot be read */
  read(name: string, position: number, length: number): Promise<Uint8Array>;
  /** Shortens a file. */
  cut(name: string, bytes: number): Promise<void>;
  /** Deletes a file; reads of it that are under way end as usual. */
  remove(name: string): Promise<void>;
  close(): Promise<void>;
}

/** What an ordered map says of itself; bytes read and written are those since it was opened. */
export interface StorageFigures {
  readonly levels: readonly LevelFigures[];
  /** Bytes in memory: what is not in a table yet, and the cache. */
  readonly memoryBytes: number;
}

/** One level of tables; only levels that hold something, or have been written to. */
export interface LevelFigures {
  readonly level: number;
  readonly files: number;
  readonly bytes: number;
  /** By compactions into it, in whole MiB as LevelDB counts. */
  readonly readBytes: number;
  readonly writtenBytes: number;
}

/** How an ordered map is tuned; sizes in bytes. */
export interface StorageOptions {
  readonly cacheBytes: number;
  readonly writeBufferBytes: number;
  readonly maxFileBytes: number;
  /** Whether an ordered map that is not there is a damaged one, rather than a new one. */
  readonly mustExist?: boolean | undefined;
}

/** What a check has found of one file of an ordered map. */
export interface TableCheck {
  readonly name: string;
  readonly bytes: number;
  /** What is wrong, to go behind the name; undefined when the file is whole. */
  readonly damage: string | undefined;
  /** Whether the map can be opened and read all the same. Then values have changed, or single keys: whoever reads them checks them. */
  readonly isReadable: boolean;
}

/** The data directory of one node: a few small files and the ordered maps in it. */
export interface Disk {
  /**
   * Takes the directory for this process, making it when it does not exist.
   * @throws KvError KV_DATA_DIR_UNUSABLE, KV_DATA_DIR_LOCKED
   */
  lock(): Promise<void>;
  unlock(): Promise<void>;
  /** The whole file, or undefined when it does not exist. */
  readFile(name: string): Promise<Uint8Array | undefined>;
  /** Replaces the file by one synced rename: afterwards it is the old content or the new, whole. */
  replaceFile(name: string, content: Uint8Array): Promise<void>;
  /**
   * Opens, making it when it does not exist, the ordered map in a folder of the directory.
   * @throws KvError KV_DATA_DIR_LOCKED, KV_STORE_FAILED; `StoreDamage` when what is there was damaged
   */
  openStorage(folder: string, options: StorageOptions): Promise<Storage>;
  /**
   * Makes the ordered map in a folder one that can be opened, with what of it can still be read; what cannot is set aside. The older value
   * of a key may be what is left of it.
   * @throws KvError KV_STORE_FAILED
   */
  salvageStorage(folder: string): Promise<void>;
  /** Deletes the ordered map in a folder, whatever state it is in. @throws KvError KV_STORE_FAILED */
  clearStorage(folder: string): Promise<void>;
  /**
   * Checks the files of the ordered map in a folder, one after the other as they are asked for, those behind the one named `after` first. The map may be
   * open: a file that goes meanwhile is left out. Opened or read, a map with a damaged file may end the process.
   * @throws KvError KV_STORE_FAILED when a file cannot be read for a reason that may pass
   */
  checkTables(folder: string, after?: string): AsyncIterable<TableCheck>;
  /**
   * Opens, making it when it does not exist, a folder of log files of the directory; once at a time.
   * @throws KvError KV_DATA_DIR_LOCKED, KV_STORE_FAILED
   */
  openLog(folder: string): Promise<LogFolder>;
  /** Free bytes of the file system, or undefined when it does not say. */
  freeBytes(): Promise<number | undefined>;
}
