import type { BackupSegment } from '../core/backup/manifest.js';
import type { LogFigures } from '../core/views/log-views.js';
import type { LevelFigures } from '../core/views/storage-views.js';
import type { Eventually } from '../stdx/eventually.js';
import type { Background } from './background.js';
import type { OrderedRead, WantedRecords } from './ordered-read.js';

/** One operation in a batch. */
export type BatchOperation =
  | {
      readonly type: 'put';
      readonly key: Uint8Array;
      readonly value: Uint8Array;
      /** The writer guarantees that the key does not exist, which saves looking up its old value. */
      readonly isNew?: boolean | undefined;
      /** The value as another log has compressed it, which saves compressing it again. */
      readonly compressed?: Uint8Array | undefined;
      readonly within?: Enclosure | undefined;
    }
  | {
      readonly type: 'del';
      readonly key: Uint8Array;
      readonly removal?: RecordRemoval | undefined;
    };

/** Says that a record is a part of an open proposal, so that a log need not store its bytes again. */
export interface Enclosure {
  /** The key of the proposal, and the checksum that ends its value. */
  readonly key: Uint8Array;
  readonly checksum: number;
  /** Where the record starts in that value. */
  readonly offset: number;
}

/** The values that expired before some time, or the receipts of the ids that were generated before it. */
export type SweptKind = 'values' | 'receipts';

/** Identifies a cleanup: that of all unowned ranges, or that of a dropped namespace, by its id. */
export type RemovalGroup = 'unowned' | number;

/** Says that a record is removed by a scan. */
export interface RecordRemoval {
  /** The cleanup whose garbage the record becomes, if its whole range is removed. */
  readonly group?: RemovalGroup;
  /** Saves the lookups, unless the record has changed since. */
  readonly seen?: SeenEntry | undefined;
}

/** A range of keys, in byte order. */
export interface KeyRange {
  /** Inclusive lower bound. */
  readonly gte: Uint8Array;
  /** Exclusive upper bound. */
  readonly lt: Uint8Array;
  readonly reverse?: boolean | undefined;
  readonly limit?: number | undefined;
}

export type KeyBounds = Pick<KeyRange, 'gte' | 'lt'>;

export interface StorageEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** The leading entries of a range. At least one fits, whatever its size. */
export interface PageRange extends KeyRange {
  /** Limits the keys and the uncompressed values together. */
  readonly maxBytes: number;
  /** Leaves compressed values as they are, except tombstones and unknown formats. */
  readonly asStored?: boolean | undefined;
  /** Adds `seen` to the entries with small values, for a caller that may remove them. */
  readonly forRemoval?: boolean | undefined;
}

export interface PageEntry extends StorageEntry {
  /** How much longer the value is without compression; 0 if it is not compressed. */
  readonly savedBytes: number;
  readonly seen?: SeenEntry | undefined;
}

export interface StoragePage {
  /** Their large values share one buffer, so copy a value to keep it. */
  readonly entries: readonly PageEntry[];
  /** The last key read; undefined at the end of the range. */
  readonly until: Uint8Array | undefined;
}

export interface HeadEntry {
  readonly key: Uint8Array;
  readonly head: ValueHead;
}

/** The location of a value in the log. */
export interface Place {
  readonly segment: number;
  readonly position: number;
  readonly length: number;
  /** How much longer the value was before compression; 0 if it is not compressed. */
  readonly savedBytes: number;
  /**
   * The first bytes and checksum of a large value. Undefined for a small value, which the index
   * stores whole.
   */
  readonly head: Uint8Array | undefined;
}

/** A record as a scan of the index saw it. */
export interface SeenEntry extends HeadEntry {
  /** Undefined if its entry is damaged, or holds a value of format 1. */
  readonly place: Place | undefined;
  /** The frames that the index had taken since startup when the scan began. */
  readonly frames: number;
}

/** A value, or the summary of it that is stored separately. */
export interface ValueHead {
  /** Length of the value. */
  readonly length: number;
  /** The whole value if it is short, otherwise its first bytes and checksum (`RECORD_HEAD`). */
  readonly bytes: Uint8Array;
}

/**
 * A crash-safe ordered map of bytes (LevelDB in production). Batches are atomic and apply in call
 * order. A batch with `sync` is durable before its promise resolves, but a crash may still lose any
 * earlier unsynced batch. After a write fails, every later write fails too. A read that meets
 * damage throws StoreDamage, so a key that it does not return is really absent.
 */
export interface Storage {
  get(key: Uint8Array): Eventually<Uint8Array | undefined>;
  /** Reads all keys from one snapshot, taken at the call. */
  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>;
  write(batch: readonly BatchOperation[], options: { readonly sync: boolean }): Promise<void>;
  /** Iterates in key order over a snapshot taken at the call. Reads in pages to bound memory. */
  iterate(range: KeyRange): AsyncIterable<StorageEntry>;
  /** Estimates a range's size on disk, in bytes. */
  approximateSize(range: KeyRange): Promise<number>;
  /** Engine statistics for display: levels, files, bytes. */
  properties(): Promise<Readonly<Record<string, string>>>;
  /** Engine statistics as numbers. */
  figures(): Promise<StorageFigures>;
  /** The size of the tables in each level, from level 0. It never waits for the engine. */
  levelBytes(): readonly number[];
  /** The size at which a compaction ends a table, and the largest table below levels 0 and 1. */
  tableSizes(): { readonly tableBytes: number; readonly largestTableBytes: number };
  /** The space that running compactions take, and give back when they end. */
  compactingBytes(): Promise<number>;
  /**
   * Flushes memory to tables and compacts a range, dropping overwritten and deleted entries. It
   * cannot be cancelled and does not block reads or writes.
   */
  compact(range: Pick<KeyRange, 'gte' | 'lt'>): Promise<void>;
  /**
   * Resolves once all earlier writes, including those without `sync`, are durable in synced tables.
   * Does not block reads or writes.
   * @throws KvError KV_STORE_FAILED if durability cannot be confirmed
   */
  flush(): Promise<void>;
  close(): Promise<void>;
}

export interface BatchOptions {
  readonly sync: boolean;
  /** Only these bytes, by default all, wait for a collector that has fallen behind the garbage. */
  readonly churnBytes?: number;
  /** The share of the batch that is upkeep, which never waits in a batch. By default 0. */
  readonly upkeepShare?: number;
}

/**
 * The ordered map that holds a node's records. Its values are in a record log, and a plain `Storage`
 * is its index. Every write is durable when it resolves, with or without `sync`.
 */
export interface RecordStorage extends Storage {
  write(batch: readonly BatchOperation[], options: BatchOptions): Promise<void>;
  /**
   * Returns the head that identifies a record, without reading its value. A small value is returned
   * whole. `forWrite` signals that the key is about to be written.
   */
  getHead(key: Uint8Array, forWrite?: boolean): Eventually<ValueHead | undefined>;
  /** Like `iterate`, but yields heads instead of values. */
  iterateHeads(range: KeyRange): AsyncIterable<HeadEntry>;
  /** Like `iterate`, but reads one page, and no value beyond it. */
  readPage(range: PageRange): Promise<StoragePage>;
  /** Like `iterateHeads`, for records that are about to be removed. */
  iterateSeen(range: KeyRange): AsyncIterable<SeenEntry>;
  /** Whether the record is certain not to have changed or moved since the scan. */
  isCurrent(seen: SeenEntry): boolean;
  logFigures(): LogFigures;
  logUpkeep(): LogUpkeep;
}

/** The part of a data directory that holds the records: the record log and its index. */
export interface RecordDisk {
  /**
   * Opens the records, creating the log and the index if needed.
   * @throws KvError KV_DATA_DIR_LOCKED, KV_STORE_FAILED; `StoreDamage` if data is damaged or missing
   */
  open(options: StorageOptions): Promise<RecordStorage>;
  /** Makes later opens proceed without the damaged or missing data. @throws KvError KV_STORE_FAILED */
  salvage(): Promise<void>;
}

/** Keeps the files of segments, even after the collector has dropped them. */
export interface SegmentHold {
  has(number: number): boolean;
  /** The held segments that were collected, and so only take space. */
  collected(): Iterable<number>;
  /** Makes the hold outlast a restart. It then comes back with every older segment that still has a file. */
  persist(): Promise<void>;
  releaseOne(number: number): Promise<void>;
  /** Deletes the segments that were collected meanwhile. Idempotent. */
  release(): Promise<void>;
}

/** A whole record log at one moment. Its files never change, and stay until they are released. */
export interface SealedLog extends SegmentHold {
  readonly segments: readonly BackupSegment[];
  /** It has every segment that was collected after this wall time. */
  readonly wholeSinceMs: number;
}

/** Keeps every segment that is collected until it ends, so that a seal has the versions replaced meanwhile. */
export interface PendingSeal {
  /** False once it has ended, or has lost a segment to damage or lack of space. A seal then ignores it. */
  readonly isWhole: boolean;
  /** Idempotent. A restart ends it too. */
  end(): Promise<void>;
}

/** The collected segments that stay until a backup has them, as far as the disk has room. */
export interface LogHistory {
  readonly bytes: number;
  /** Sets the listener for segments that are given up. It also hears of the latest earlier one. */
  onLoss(listener: (droppedAtMs: number) => void): void;
  /** The setting outlasts a restart. @throws KvError KV_STORE_FAILED */
  turn(isOn: boolean): Promise<void>;
  /** Says that a backup has the segments up to this number. @throws KvError KV_STORE_FAILED */
  saved(newest: number): Promise<void>;
}

/** A part of a segment that has been read and verified. */
export interface CheckedPart {
  /** Bytes read for this part. */
  readonly sizeBytes: number;
  /** Where in the segment it ends. */
  readonly position: number;
  /** Data keys whose values may be corrupt. They may also have been overwritten since. */
  readonly suspects: readonly Uint8Array[];
}

/** The key ranges of one namespace that a cleanup removes. */
export interface RemovedRanges {
  readonly group: RemovalGroup;
  readonly namespace: number;
  readonly ranges: readonly KeyBounds[];
}

/** Removes some records of an announced removal ahead of their turn, if it can. Never rejects. */
export type Discard = (keys: readonly Uint8Array[]) => Promise<void>;

/** The garbage that one cleanup has left in the log. */
export interface GroupGarbage {
  readonly group: RemovalGroup;
  readonly bytes: number;
  readonly isCollecting: boolean;
}

/** What becomes of a cleanup's garbage. */
export interface GarbageOutlook {
  /** Since startup. */
  readonly freedBytes: number;
  /** What the cleanup will still free. */
  readonly leftBytes: number;
  /** What it leaves to the usual collection, because a rewrite would cost too much. */
  readonly stayingBytes: number;
  /** What comes free only when a backup lets go of it. */
  readonly pinnedBytes: number;
}

/** The log's side of a `Removal`, which calls the first three methods in this order. */
export interface LogRemovals {
  /** Keeps the collector from copying these records, until the returned function is called. */
  announce(removed: RemovedRanges, discard: Discard): () => void;
  /** Call it when the ranges are empty. @throws KvError KV_STORE_FAILED */
  finish(removed: RemovedRanges): Promise<void>;
  /** Starts to collect a group's garbage. Call it when nothing is left to remove, also after a restart. */
  collect(group: RemovalGroup): void;
  groups(): readonly GroupGarbage[];
  /** Takes the `unremovedBytes` to lie where the garbage so far does. It also knows the groups that ended last. */
  outlook(group: RemovalGroup, unremovedBytes: number): GarbageOutlook;
}

/** The free bytes that each kind of work needs, highest first. */
export interface SpaceThresholds {
  /** Upkeep that takes no turns with the collector. */
  readonly plenty: number;
  /** New values, after some were refused. */
  readonly resume: number;
  readonly write: number;
  /** Copies that let a range leave, and upkeep while a backup pins segments. */
  readonly move: number;
  readonly delete: number;
  /** Removals, sweeps and purges. */
  readonly upkeep: number;
  /** What the collector's copy of small values must leave. */
  readonly collect: number;
  /** A compaction of the index. */
  readonly compact: number;
}

/** The store's account of the free space. */
export interface LogRoom {
  /** What the disk reported last, and that less the writes that it had not shown. Infinite if unknown. */
  readonly reportedBytes: number;
  readonly freeBytes: number;
  /** Bytes that the collector has copied out of a segment that it is about to delete. */
  readonly borrowedBytes: number;
  readonly thresholds: SpaceThresholds;
  /** Whether upkeep and the collector have stopped until other files make room. */
  readonly isExhausted: boolean;
}

/** Maintenance operations on a record log. */
export interface LogUpkeep {
  removals(): LogRemovals;
  /** Says what a sweep has made garbage. It only saves lookups, so it may be wrong. */
  noteSwept(kind: SweptKind, beforeMs: number): void;
  /**
   * Collects the existing garbage. Resolves early if the signal aborts.
   * @throws KvError KV_STORE_FAILED
   */
  reclaim(signal: AbortSignal): Promise<void>;
  /**
   * Rewrites the segments whose values should be compressed or decompressed, and reports progress.
   * @throws KvError KV_STORE_FAILED, KV_DISK_FULL
   */
  convert(signal: AbortSignal, onShare: (share: number) => void): Promise<void>;
  /**
   * Starts a new segment and returns all earlier ones, which hold every write that has resolved.
   * @throws KvError KV_STORE_FAILED; KV_UNAVAILABLE if the log is not rebuildable
   */
  seal(pending?: PendingSeal): Promise<SealedLog>;
  beginSeal(): PendingSeal;
  history(): LogHistory;
  /** The size at which a batch should end, while writers wait for a slow garbage collector. */
  batchBytes(): number;
  /** The garbage above the limit at which writers wait for the collector. */
  excessBytes(): number;
  logFigures(): LogFigures;
  room(): LogRoom;
  /**
   * Asks the disk, which brings `room` up to date. Near the reserve, it returns the space that the
   * index's compactions took meanwhile, or undefined if one has ended, because nobody can tell then.
   */
  measureRoom(): Promise<number | undefined>;
  /** Whether a removal, sweep or purge may write now, behind the `queuedBytes`. On a nearly full disk they take turns with the collector. */
  admitsUpkeep(queuedBytes?: number): boolean;
  /** The hold that an earlier process persisted. The caller must release it. */
  persistedHold(): SegmentHold | undefined;
  /** Bytes of collected segments that stay until a running backup has stored them. */
  heldBytes(): number;
  /** The segments, in log order. */
  segments(): readonly BackupSegment[];
  /** Reads a segment sequentially and verifies its values. Yields nothing once it is collected. */
  checkSegment(number: number): AsyncIterable<CheckedPart>;
  /** Makes the next collection rewrite a segment, however little garbage it has. A restart forgets that. */
  markDamaged(number: number): void;
  /** Begins a read of the records in the log's order, unless reads by key cost less. @throws KvError */
  readInOrder(wanted: WantedRecords): Promise<OrderedRead | undefined>;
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

/** The name and length of a file in a log folder. */
export interface LogFile {
  readonly name: string;
  readonly bytes: number;
}

/**
 * A folder of append-only files with random reads. A change is durable once its call resolves,
 * including file names. Changes to one file must not overlap, and a crash may leave any part of one
 * in flight. After a change fails, every later change fails until the folder is reopened.
 */
export interface LogFolder {
  list(): Promise<readonly LogFile[]>;
  /** Creates a file, which must not exist yet. */
  create(name: string, content: Uint8Array): Promise<void>;
  write(name: string, position: number, content: Uint8Array): Promise<void>;
  /**
   * Reads up to `length` bytes, stopping at the end of the file.
   * @throws StoreDamage if the file is missing or partly unreadable
   */
  read(name: string, position: number, length: number): Eventually<Uint8Array>;
  /** Like `read`, but fills `content` and returns how many bytes it found. */
  readInto(name: string, position: number, content: Uint8Array): Eventually<number>;
  /** Whether the file has another name, as in a backup, so that deleting it frees nothing. */
  isLinked(name: string): Promise<boolean>;
  /** Truncates a file. */
  cut(name: string, bytes: number): Promise<void>;
  /** Deletes a file. Reads in flight complete normally. */
  remove(name: string): Promise<void>;
  close(): Promise<void>;
}

/** Statistics of an ordered map. Bytes read and written count from when it was opened. */
export interface StorageFigures {
  readonly levels: readonly LevelFigures[];
  /** Memory used by write buffers and the cache. */
  readonly memoryBytes: number;
}

/** Tuning options for an ordered map. */
export interface StorageOptions {
  /** All memory for reads: Bloom filters, table indexes and blocks. It fills only as it is used. */
  readonly cacheBytes: number;
  readonly writeBufferBytes: number;
  readonly maxFileBytes: number;
  /** Lowers the size limit of a record log's segments, so that the reserve has room to copy one. */
  readonly maxSegmentBytes?: number | undefined;
  /** How many of the store's reads may wait for the disk at once. */
  readonly diskReads?: number | undefined;
  /** The lookups that one read of a range of the index must save to be worth its cost. */
  readonly keysPerSeek?: number | undefined;
  /** Free space that background work must not use up. */
  readonly reserveBytes?: number | undefined;
  /** The ids of the namespaces whose values a record log compresses, once they are known. */
  readonly compressedNamespaces?: (() => ReadonlySet<number> | undefined) | undefined;
  /** Paces a record log's collector and migration. It does not exist yet when the `RecordDisk` is made. */
  readonly background?: Background | undefined;
  /** Treats a missing map as damage instead of creating it. */
  readonly mustExist?: boolean | undefined;
  /** Fails with `WriteLogDamage` instead of skipping damaged writes. */
  readonly checksWriteLog?: boolean | undefined;
  /**
   * Whether reads may use a block that has a bad checksum but whose keys are in order. Allow it only
   * while the map holds the only copy of values that have their own checksums.
   */
  readonly usesDamagedBlocks?: (() => boolean) | undefined;
}

/** The result of checking one file of an ordered map. */
export interface TableCheck {
  readonly name: string;
  readonly bytes: number;
  /** The damage, worded to follow the file name. Undefined if the file is intact. */
  readonly damage: string | undefined;
  /**
   * Whether the map can still be opened and read. If so, only values or individual keys are
   * damaged, and readers verify those.
   */
  readonly isReadable: boolean;
}

/** A plan to remove the damaged parts of an ordered map's tables. */
export interface DamageCut {
  /** The names of the damaged tables. */
  readonly tables: readonly string[];
  /** Keys in these ranges may vanish, revert or reappear. All others keep their values. */
  readonly lost: readonly KeyBounds[];
  /** Resolves when the change is durable. @throws KvError KV_STORE_FAILED */
  apply(): Promise<void>;
}

/** What an operation on the disk can wait for, and what to do about it. */
export const SHORTAGES = {
  space: 'the data disk has no room left at all: remove other files from it, or enlarge the volume',
  quota:
    'the quota of the data disk is used up: raise it, or remove other files that count against it',
  inodes: 'the data disk has run out of inodes: remove other files from it, or enlarge the volume',
  descriptors: 'the node has run out of file descriptors: raise `ulimit -n` or LimitNOFILE',
};

export type Shortage = keyof typeof SHORTAGES;

/** The data directory of one node: a few small files and the ordered maps in it. */
export interface Disk {
  /**
   * Locks the directory for this process, creating it if needed.
   * @throws KvError KV_DATA_DIR_UNUSABLE, KV_DATA_DIR_LOCKED
   */
  lock(): Promise<void>;
  unlock(): Promise<void>;
  /** The whole file, or undefined when it does not exist. */
  readFile(name: string): Promise<Uint8Array | undefined>;
  /**
   * Replaces the file atomically with a synced rename, leaving either the old or the new content.
   */
  replaceFile(name: string, content: Uint8Array): Promise<void>;
  /**
   * Opens the ordered map in a folder, creating it if needed.
   * @throws KvError KV_DATA_DIR_LOCKED, KV_STORE_FAILED; `StoreDamage` if the existing map is
   * damaged
   */
  openStorage(folder: string, options: StorageOptions): Promise<Storage>;
  /**
   * Salvages a damaged map so that it can be opened. Keeps the readable data and sets the rest
   * aside. A key may revert to an older value.
   * @throws KvError KV_STORE_FAILED
   */
  salvageStorage(folder: string): Promise<void>;
  /**
   * Checks all tables of a closed map. Returns undefined if most of it is lost, or the damage is
   * not in its tables.
   * @throws KvError KV_STORE_FAILED
   */
  planCut?(folder: string): Promise<DamageCut | undefined>;
  /** Deletes the ordered map in a folder, whatever state it is in. @throws KvError KV_STORE_FAILED */
  clearStorage(folder: string): Promise<void>;
  /**
   * Lazily checks the files of an ordered map, starting with those after the file `after`. The map
   * may be open; files deleted meanwhile are skipped. Opening or reading a map with a damaged file
   * may crash the process.
   * @throws KvError KV_STORE_FAILED on a read error that may be transient
   */
  checkTables(folder: string, after?: string): AsyncIterable<TableCheck>;
  /**
   * Opens a log folder, creating it if needed. Only one handle may be open at a time.
   * @throws KvError KV_DATA_DIR_LOCKED, KV_STORE_FAILED
   */
  openLog(folder: string): Promise<LogFolder>;
  /** Free bytes on the file system, or undefined if unknown. */
  freeBytes(): Promise<number | undefined>;
  /** Resolves once a small synced write and all earlier operations have ended. @throws if it fails */
  probe(): Promise<void>;
  /** What operations are waiting for, or else what the last `freeBytes` found lacking. */
  shortage(): Shortage | undefined;
}
