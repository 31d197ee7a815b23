import type { KvError } from '../core/errors.js';
import { STORE_LIMITS } from '../core/store-limits.js';
import { decodeDataKey, encodeDataKey, tokenOfData } from '../core/version/data-key.js';
import { decodeRecord, isSetRecord } from '../core/version/record-codec.js';
import type { RecordHead } from '../core/version/record.js';
import type {
  HeadEntry,
  KeyRange,
  PageRange,
  RecordStorage,
  SeenEntry,
  StorageEntry,
  StorageOptions,
  StoragePage,
} from '../env/storage.js';
import type { Eventually } from '../stdx/eventually.js';
import { transientBytes } from '../stdx/transient-bytes.js';
import { outcomesOf, writeWithRetry } from './background-store.js';
import { AddedRecords } from './added-records.js';
import { CorruptRecords } from './corrupt-records.js';
import type { SpaceUse } from './disk-reserve.js';
import { FreshKeys, OpenRuns } from './fresh-keys.js';
import { RecordIndexes } from './indexes/record-indexes.js';
import { KeptRecords } from './kept/kept-records.js';
import type { KeyCounts } from './key-counts.js';
import type { DroppedFrames } from './loss/dropped-frames.js';
import { advised, openShard } from './loss/open-shard.js';
import { MeasuredSize } from './measured-size.js';
import {
  type ApplyOutcome,
  type BulkRemoval,
  type CheckedRecord,
  type Mutation,
  type ReadOutcome,
  type RecordQuery,
  type Swap,
  type SystemWrite,
  type Update,
} from './mutation.js';
import { QUEUE_OVERHEAD, queuedBytesOf } from './mutation-queue.js';
import { readOpenedShard, type OpenedShard, type StoreParts } from './opened-shard.js';
import type { PurgeWatermarks } from './purge-watermarks.js';
import { readMany, readOne, type Raw } from './read-many.js';
import type { RecordBytes } from './record-bytes.js';
import { RecordCache } from './record-cache.js';
import { SequenceMarkers } from './sequence-markers.js';
import type { RecoveredShard, WriterId } from './shard-recovery.js';
import { SetMerge } from './siblings/set-changes.js';
import { ShardSiblings } from './siblings/shard-siblings.js';
import { StoreFaults } from './store-faults.js';
import { storeMetrics } from './store-metrics.js';
import { STORE_OPTIONS } from './store-options.js';
import { StoreReader } from './store-reader.js';
import { closing, garbled, newerFormat } from './store-refusals.js';
import { sizeOf, StoreWriter } from './store-writer.js';
import { DeadRecords } from './tombstones/dead-records.js';
import { UpkeepGate } from './upkeep-gate.js';
import type { BatchRules } from './write-batch.js';

/** The storage engine operations that maintenance jobs use. */
export type StoreEngine = Pick<
  RecordStorage,
  'figures' | 'logFigures' | 'logUpkeep' | 'compact' | 'flush' | 'approximateSize'
>;

/**
 * Stores the records of one shard. An acknowledged write is durable and stays visible until a newer
 * one replaces it. The store rejects writes when it cannot guarantee this: after a failed write, it
 * acknowledges nothing until a restart.
 */
export class Store {
  /** The purge watermarks of the shard's slots. */
  readonly watermarks: PurgeWatermarks;
  /** Records recently found corrupt. */
  readonly corruptRecords: CorruptRecords;
  readonly siblings: ShardSiblings;
  readonly counts: KeyCounts;
  readonly tombstones: OpenedShard['tombstones'];
  readonly added = new AddedRecords();
  readonly dead: DeadRecords = new DeadRecords(this, () => this.#writer);
  readonly kept = new KeptRecords();
  readonly droppedFrames: DroppedFrames;
  readonly #parts: StoreParts;
  readonly #storage: RecordStorage;
  readonly #recovered: RecoveredShard;
  readonly #writer: StoreWriter;
  readonly #upkeep: UpkeepGate;
  readonly #reader: StoreReader;
  readonly #options: StorageOptions;
  readonly #size: RecordBytes;
  readonly #measured: MeasuredSize;
  readonly #faults: StoreFaults;
  readonly #runs = new OpenRuns();
  #runBytes = 0;
  #openedSequence = 0;
  #closing = false;

  private constructor(parts: StoreParts, storage: RecordStorage, opened: OpenedShard) {
    const { recovered, derivations, watermarks, size } = opened;
    const { clock, meter, buggify } = parts.env;
    this.#parts = parts;
    this.#storage = storage;
    this.#recovered = recovered;
    this.#options = parts.options ?? STORE_OPTIONS;
    this.watermarks = watermarks;
    this.#size = size;
    this.#measured = new MeasuredSize(parts.env, storage, () => this.#writer.writtenBytes);
    this.counts = opened.counts;
    this.tombstones = opened.tombstones;
    this.droppedFrames = opened.droppedFrames;
    this.corruptRecords = new CorruptRecords(clock);
    this.siblings = new ShardSiblings(parts.env.random, recovered.siblings);
    const metrics = storeMetrics(parts.env.metrics, {
      queueBytes: () => this.#writer.queueBytes,
      sequence: () => this.#writer.sequence,
      corrupt: () => this.corruptRecords.report(),
      log: () => storage.logFigures(),
      compressionRatio: () => this.compressionRatio(),
    });
    parts.env.metrics.gaugeFrom(
      { name: 'kv_store_keys_with_siblings', help: 'Stored keys with more than one value.' },
      () => this.keysWithSiblings(),
    );
    const { env, readiness, cacheBytes = 0 } = parts;
    this.#faults = new StoreFaults({ env, readiness, storage, watermarks });
    const cache = cacheBytes === 0 ? undefined : new RecordCache(cacheBytes, parts.env.metrics);
    const rules: BatchRules = {
      cache,
      kept: this.kept,
      watermarkMsOf: (dataKey) => watermarks.ofKey(dataKey),
      isPurgeable: (dataKey, record) => watermarks.isPurgeable(dataKey, record),
      isCurrent: (seen) => storage.isCurrent(seen),
      onCorrupt: (dataKey) => {
        metrics.corrupt.inc();
        cache?.invalidate(dataKey);
        this.corruptRecords.note(dataKey);
        this.#faults.reportCorrupt(dataKey);
      },
    };
    this.#writer = new StoreWriter({
      storage,
      clock,
      meter,
      buggify,
      metrics,
      rules,
      derivations: [
        new RecordIndexes(),
        this.corruptRecords,
        size,
        this.siblings,
        this.counts,
        this.tombstones,
        this.added,
        this.dead,
        this.#runs,
        ...derivations,
      ],
      markers: new SequenceMarkers(recovered.markers),
      onFailed: (error) => {
        this.#faults.reportFailedWrite(error);
      },
    });
    this.#upkeep = new UpkeepGate({ clock, storage, writer: this.#writer });
    this.#reader = new StoreReader({ storage, clock, meter, rules }, this.#options.diskReads);
    watermarks.writeWith((operations) => writeWithRetry(this, operations, clock));
  }

  /**
   * Opens or creates the shard, and checks that no batch is missing.
   * @throws KvError KV_STORE_FAILED, KV_DATA_DIR_LOCKED
   */
  static async open(parts: StoreParts): Promise<Store> {
    const options = parts.options ?? STORE_OPTIONS;
    const { storage, recovered } = await openShard({ ...parts, options });
    try {
      const opened = await readOpenedShard(parts, storage, recovered);
      const store = new Store(parts, storage, opened);
      await opened.droppedFrames.replaceBatch(() => store.reserveCeiling(recovered.ceilingMs));
      store.#openedSequence = store.sequence();
      await store.#measured.measure();
      return store;
    } catch (error) {
      await storage.close();
      throw advised(error);
    }
  }

  /**
   * Merges a record. Calls `done` exactly once: when the outcome is durable, or immediately on
   * rejection.
   */
  apply(mutation: Mutation, done: (outcome: ApplyOutcome) => void): void {
    const dataKey = encodeDataKey(mutation, transientBytes);
    const record = decodeRecord(dataKey, mutation.record);
    const refusal = this.#refusal();
    if (refusal !== undefined) done({ kind: 'failed', error: refusal });
    else if (record === 'corrupt') done({ kind: 'failed', error: garbled() });
    else if (record === 'unknown-format') done({ kind: 'failed', error: newerFormat() });
    else if (isSetRecord(record)) {
      const nowMs = this.#parts.env.clock.wallMs();
      // A set may only remove values, which a full disk must still allow. So it is admitted as a
      // delete, and the merge, which alone can tell, refuses it if it adds a value.
      const refusesValues = (): KvError | undefined => this.#parts.refuses?.(useOf(mutation), 0);
      const update = new SetMerge({ record, repair: mutation.repair, nowMs, refusesValues });
      // The stored head is read only to size the batch. The writer reads the record again, and reports any problem.
      const sized = (head: ReadOutcome<RecordHead>): void => {
        const heldBytes = head.kind === 'found' ? head.record.encodedBytes : 0;
        const sizeBytes = record.encodedBytes;
        this.update({ update, sizeBytes, heldBytes, use: 'delete', ...mutation }, done);
      };
      this.#reader.read({
        dataKey,
        deadlineMs: mutation.deadlineMs,
        headOnly: true,
        done: sized,
      });
    } else {
      const sizeBytes = dataKey.length + record.encoded.length + QUEUE_OVERHEAD;
      const { repair, reportsNew, deadlineMs, priority } = mutation;
      const error = this.#parts.refuses?.(record.tombstone ? 'delete' : useOf(mutation), sizeBytes);
      if (error !== undefined) done({ kind: 'failed', error });
      else
        this.#writer.enqueue(
          {
            kind: 'merge',
            dataKey,
            record,
            compressed: undefined,
            isAbsent: undefined,
            repair,
            reportsNew,
            deadlineMs,
            sizeBytes,
            done,
          },
          priority,
        );
    }
  }

  /**
   * Merges records at background priority, as `apply` does without `repair`, and resolves to the
   * outcome of each. Records in key order need no lookups where the store has few keys.
   * @throws KvError if the index cannot be read
   */
  async applyRun(
    records: readonly CheckedRecord[],
    { isMoving, deadlineMs }: Pick<Mutation, 'isMoving' | 'deadlineMs'>,
  ): Promise<readonly ApplyOutcome[]> {
    const use = useOf({ isMoving });
    const priority = 'background' as const;
    const runBytes = records.reduce((sum, one) => sum + queuedBytesOf(one), 0);
    // Runs that each got a part of the queue would all fail, and come again.
    if (this.#runBytes > 0 && this.#runBytes + runBytes > STORE_LIMITS.writerRunBytes)
      return records.map(() => ({ kind: 'overloaded' }));
    const plain = records.some(({ record }) => isSetRecord(record)) ? [] : records;
    const fresh = new FreshKeys(
      plain.map(({ dataKey }) => dataKey),
      this.#options.keysPerSeek,
    );
    const merge = (at: number, done: (outcome: ApplyOutcome) => void): void => {
      const { dataKey, record, compressed } = records[at]!;
      if (isSetRecord(record)) {
        const set = { record: record.encoded, repair: false, isMoving, priority, deadlineMs };
        this.apply({ ...set, ...decodeDataKey(dataKey) }, done);
        return;
      }
      const sizeBytes = queuedBytesOf(records[at]!);
      const error =
        this.#refusal() ?? this.#parts.refuses?.(record.tombstone ? 'delete' : use, sizeBytes);
      const isAbsent = (): boolean => fresh.isAbsent(at);
      if (error !== undefined) done({ kind: 'failed', error });
      else
        this.#writer.enqueue(
          {
            kind: 'merge',
            dataKey,
            record,
            compressed,
            isAbsent,
            repair: false,
            reportsNew: undefined,
            deadlineMs,
            sizeBytes,
            done,
          },
          priority,
        );
    };
    for (const { dataKey } of this.#writer.syncingChanges) fresh.markStored(dataKey);
    this.#runs.add(fresh);
    this.#runBytes += runBytes;
    try {
      await fresh.search({ iterateHeads: (range) => this.scanHeads(range) });
      return await outcomesOf(records.length, merge);
    } finally {
      this.#runs.delete(fresh);
      this.#runBytes -= runBytes;
    }
  }

  /** Computes a key's record from the stored one. Calls `done` as `apply` does. */
  update(change: Update, done: (outcome: ApplyOutcome) => void): void {
    const error =
      this.#refusal() ?? this.#parts.refuses?.(change.use, change.sizeBytes + QUEUE_OVERHEAD);
    if (error !== undefined) done({ kind: 'failed', error });
    else {
      const { update, deadlineMs, priority, heldBytes = 0 } = change;
      const dataKey = encodeDataKey(change);
      const sizeBytes = dataKey.length + change.sizeBytes + QUEUE_OVERHEAD;
      this.#writer.enqueue(
        { kind: 'update', dataKey, update, deadlineMs, sizeBytes, heldBytes, done },
        priority,
      );
    }
  }

  /**
   * Replaces or removes a record if it is still the expected one, at background priority. Calls
   * `done` as `apply` does.
   */
  swap(change: Swap, done: (outcome: ApplyOutcome) => void): void {
    const dataKey = encodeDataKey(change);
    const by = change.by === undefined ? undefined : decodeRecord(dataKey, change.by);
    const error = this.#refusal();
    if (error !== undefined) done({ kind: 'failed', error });
    else if (by === 'corrupt') done({ kind: 'failed', error: garbled() });
    else if (by === 'unknown-format') done({ kind: 'failed', error: newerFormat() });
    else {
      const { expected, deadlineMs, refuses } = change;
      const sizeBytes = dataKey.length + (by?.encoded.length ?? 0) + QUEUE_OVERHEAD;
      const pending = { dataKey, expected, by, deadlineMs, refuses, sizeBytes, done };
      this.#upkeep.pass({ kind: 'swap', ...pending });
    }
  }

  /**
   * Removes records at background priority, and resolves to the outcome of each. A record from
   * `scanSeen` needs no lookup.
   */
  remove(
    records: readonly (SeenEntry | Uint8Array)[],
    { group, isDiscard, deadlineMs, refuses }: BulkRemoval,
  ): Promise<readonly ApplyOutcome[]> {
    const error = this.#refusal();
    if (error !== undefined) return Promise.resolve(records.map(() => ({ kind: 'failed', error })));
    return outcomesOf(records.length, (at, done) => {
      const record = records[at]!;
      const isKey = record instanceof Uint8Array;
      const dataKey = isKey ? record : record.key;
      const pending = {
        kind: 'swap',
        dataKey,
        expected: 'any',
        by: undefined,
        removal: { group, seen: isKey ? undefined : record },
        deadlineMs,
        refuses: refuses && (() => refuses(tokenOfData(dataKey))),
        sizeBytes: dataKey.length + QUEUE_OVERHEAD,
        done,
      } as const;
      if (isDiscard) this.#writer.enqueue(pending, 'background');
      else this.#upkeep.pass(pending);
    });
  }

  /** Writes non-record keys in an upcoming batch. Calls `done` as `apply` does. */
  writeSystem(write: SystemWrite, done: (outcome: ApplyOutcome) => void): void {
    const error = this.#refusal();
    if (error !== undefined) done({ kind: 'failed', error });
    else {
      const { operations, records, priority, deadlineMs, refuses } = write;
      let sizeBytes = sizeOf(operations) + QUEUE_OVERHEAD;
      for (const { record } of records ?? []) sizeBytes += record.encodedBytes;
      const pending = {
        kind: 'system',
        operations,
        records,
        deadlineMs,
        refuses,
        sizeBytes,
        done,
      } as const;
      if (write.waitsForTurn === true) this.#upkeep.pass(pending);
      else this.#writer.enqueue(pending, priority);
    }
  }

  /** Reads durable values as stored, past the cache. @throws KvError if the store has stopped */
  async readSystem(keys: readonly Uint8Array[]): Promise<readonly Raw<Uint8Array>[]> {
    const values = await readMany(this.#storage, keys);
    const error = this.#refusal();
    if (error !== undefined) throw error;
    return values;
  }

  /** Like `readSystem` for one key, but answers at once if it needs no disk. It rejects, and does not throw. */
  readSystemKey(key: Uint8Array, forWrite = false): Eventually<Raw<Uint8Array>> {
    const error = this.#refusal();
    return error === undefined ? readOne(this.#storage, key, forWrite) : Promise.reject(error);
  }

  /** Iterates in key order over a snapshot taken at the call, which excludes in-flight writes. */
  scan(range: KeyRange): AsyncIterable<StorageEntry> {
    if (this.#faults.indexDamage !== undefined) throw this.#faults.indexDamage;
    return this.#storage.iterate(range);
  }

  /** Like `scan`, but reads one page, and no value beyond it. */
  async readPage(range: PageRange): Promise<StoragePage> {
    if (this.#faults.indexDamage !== undefined) throw this.#faults.indexDamage;
    return await this.#storage.readPage(range);
  }

  /** Like `scan`, but reads only the index, which has the heads of large records. */
  scanHeads(range: KeyRange): AsyncIterable<HeadEntry> {
    const error = this.#refusal();
    if (error !== undefined) throw error;
    return this.#storage.iterateHeads(range);
  }

  /** Like `scanHeads`, for records that are about to be removed. */
  scanSeen(range: KeyRange): AsyncIterable<SeenEntry> {
    const error = this.#refusal();
    if (error !== undefined) throw error;
    return this.#storage.iterateSeen(range);
  }

  /** Reads a record. It sees every write acknowledged earlier, and none that a crash could undo. */
  read(query: RecordQuery, done: (outcome: ReadOutcome) => void): void {
    const error = this.#refusal();
    if (error !== undefined) done({ kind: 'failed', error });
    else {
      const { deadlineMs, skipsCache } = query;
      this.#reader.read({ dataKey: encodeDataKey(query), deadlineMs, skipsCache, done });
    }
  }

  /**
   * Like `read`, but skips the value of a large record. The head is enough to compare records, but
   * does not reveal a corrupt value.
   */
  readHead(query: RecordQuery, done: (outcome: ReadOutcome<RecordHead>) => void): void {
    const error = this.#refusal();
    if (error !== undefined) done({ kind: 'failed', error });
    else {
      const { deadlineMs, skipsCache } = query;
      const dataKey = encodeDataKey(query);
      this.#reader.read({ dataKey, deadlineMs, skipsCache, headOnly: true, done });
    }
  }

  /**
   * Calls `run` between batches, when all derived changes are durable and `scan` shows exactly that
   * state.
   */
  atRest(run: (failed: KvError | undefined) => void): void {
    this.#writer.atRest(run);
  }

  /**
   * The last durable batch when the shard was opened. It is never below a sequence that an earlier
   * run reported.
   */
  openedSequence(): number {
    return this.#openedSequence;
  }

  /**
   * The last durable batch. A peer that has seen a higher sequence knows that this disk was rolled
   * back.
   */
  sequence(): number {
    return this.#writer.sequence;
  }

  /** The 64-bit id in every version that this shard issues, as two halves. */
  writerId(): WriterId {
    return this.#recovered.writerId;
  }

  /** The clock ceiling when the shard was opened. Every timestamp from earlier runs is lower. */
  ceilingMs(): number {
    return this.#recovered.ceilingMs;
  }

  /** The expiry watermark when the shard was opened. */
  expiredMs(): number {
    return this.#recovered.expiredMs ?? 0;
  }

  formerExpiredMs(): number {
    return this.#recovered.formerExpiredMs ?? 0;
  }

  /**
   * When a data loss was accepted, in Unix ms, if it was still unrepaired when the shard was
   * opened.
   */
  lossMs(): number | undefined {
    return this.#recovered.lossMs;
  }

  /** Persists a clock ceiling. @throws KvError KV_STORE_FAILED */
  async reserveCeiling(ceilingMs: number): Promise<void> {
    await this.#writer.reserve(ceilingMs);
  }

  /** Bytes of mutations queued or in flight. */
  queueBytes(): number {
    return this.#writer.queueBytes;
  }

  /** Keys that have more than one value. */
  keysWithSiblings(): number {
    return this.siblings.count;
  }

  /** Bytes of all records, with their keys. */
  recordBytes(): number {
    return this.#size.bytes;
  }

  /** The stored size of the records over `recordBytes`. */
  compressionRatio(): number {
    const savedBytes = this.#storage.logFigures().savedBytes ?? 0;
    return savedBytes < this.#size.bytes ? 1 - savedBytes / this.#size.bytes : 1;
  }

  /**
   * Estimates the records' size on disk: the last measurement, plus writes that came later or may
   * still be in memory.
   */
  diskBytes(): number {
    const { diskBytes, atWritten } = this.#measured.last;
    if (!this.#closing) this.#measured.refreshIfStale();
    const unmeasured = this.#writer.writtenBytes - atWritten;
    const recent = unmeasured + (atWritten % this.#options.writeBufferBytes);
    return diskBytes + Math.round(recent * this.compressionRatio());
  }

  /**
   * The storage engine, for statistics and maintenance. Use the other methods to access records.
   */
  get engine(): StoreEngine {
    return this.#storage;
  }

  /** Bytes of keys and values written to the engine since startup. */
  writtenBytes(): number {
    return this.#writer.writtenBytes;
  }

  /** Human-readable engine statistics. */
  async properties(): Promise<Readonly<Record<string, string>>> {
    return await this.#storage.properties();
  }

  /** Rejects new requests, finishes accepted writes and closes the storage. */
  async close(): Promise<void> {
    const isClean = this.#refusal() === undefined;
    this.#closing = true;
    this.#upkeep.close();
    await this.#writer.drained();
    const operations = isClean ? this.siblings.atClose() : [];
    // The writer reports a failure, after which the next run draws new writer ids.
    if (operations.length > 0)
      await new Promise((done) => {
        const pending = { operations, deadlineMs: undefined, refuses: undefined, done };
        this.#writer.enqueue({ kind: 'system', sizeBytes: sizeOf(operations), ...pending }, 'live');
      });
    await this.#storage.close();
    await this.#faults.noted;
  }

  get isIndexDamaged(): boolean {
    return this.#faults.indexDamage !== undefined;
  }

  /**
   * Stops the store, because a damaged index can hide records or expose older ones. The next
   * startup rebuilds the index.
   */
  reportIndexDamage(detail: string): void {
    this.#faults.reportIndexDamage(detail);
  }

  #refusal(): KvError | undefined {
    return this.#closing ? closing() : this.#faults.indexDamage;
  }
}

function useOf({ isMoving }: Pick<Mutation, 'isMoving'>): SpaceUse {
  return isMoving === true ? 'move' : 'write';
}
