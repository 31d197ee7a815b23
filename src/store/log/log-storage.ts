import { KvError } from '../../core/errors.js';
import { isOpenKey } from '../../core/serial/state-format.js';
import { DATA_KEYS } from '../../core/version/data-key.js';
import type { LogFigures } from '../../core/views/log-views.js';
import type { NodeEnv } from '../../env/env.js';
import type {
  BatchOperation,
  CheckedPart,
  HeadEntry,
  KeyRange,
  LogFolder,
  LogUpkeep,
  RecordStorage,
  SealedLog,
  SegmentHold,
  Storage,
  StorageEntry,
  StorageFigures,
  ValueHead,
} from '../../env/storage.js';
import { StoreDamage } from '../../env/store-damage.js';
import { asError } from '../../stdx/as-error.js';
import { Deferred } from '../../stdx/deferred.js';
import { eachOfPages } from '../../stdx/each-of-pages.js';
import { whenReady, type Eventually } from '../../stdx/eventually.js';
import { mapped } from '../../stdx/filled.js';
import { TaskQueue } from '../../stdx/task-queue.js';
import { sizeOf } from '../store-writer.js';
import { seal, sealU48 } from '../system-keys.js';
import { applyOperation } from './apply-operation.js';
import type { CarriedKeys } from './carried-keys.js';
import { checkSegment } from './check-segment.js';
import { Collector } from './collector.js';
import type { Compression } from './compression.js';
import type { BackgroundWrite } from './evacuation.js';
import type { Placed } from './frame-writer.js';
import { logBytesOf, NOTHING_REPLACED, type Replaced } from './frame.js';
import { decodeIndexEntry, plainLength, type Place } from './index-entry.js';
import type { KeyFiles } from './key-files.js';
import { Locator, knownPlace, placeOf, type Located, type LocatorParts } from './locator.js';
import type { LogLimits } from './log-limits.js';
import { Migration } from './migration.js';
import {
  APPLIED_KEY,
  CHECKPOINT_KEY,
  decodeGap,
  encodeCheckpoint,
  GAP_KEY,
  SEGMENTS_KEY,
  WHOLE_KEY,
  type Checkpoint,
} from './own-keys.js';
import { PlaceCache } from './place-cache.js';
import { ProposalEntries } from './proposal-entries.js';
import { isDataKey, isRecordKey, isWholeValue } from './record-keys.js';
import type { RecordLog } from './record-log.js';
import { SegmentHolds, type PersistedHold } from './segment-holds.js';
import type { Segment, SegmentTable } from './segment-table.js';
import {
  headOf,
  headsIn,
  isWholeInLog,
  lengthOf,
  valueOrPlace,
  ValueReader,
} from './value-reader.js';

/** Maximum entries and value bytes per page of an iteration. A small step needs only the first. */
const PAGE = { entries: 256, firstBytes: 64 * 1024, bytes: 256 * 1024 };

export interface LogStorageParts {
  readonly env: Pick<NodeEnv, 'clock' | 'clients' | 'log' | 'disk'>;
  readonly index: Storage;
  /** Folder of the index. */
  readonly folder: string;
  readonly files: LogFolder;
  readonly keyFiles: KeyFiles;
  readonly carried: CarriedKeys;
  readonly compression: Compression;
  readonly table: SegmentTable;
  readonly log: RecordLog;
  readonly limits: LogLimits;
  /** The free space below which the node rejects writes. */
  readonly reserveBytes: number;
  readonly hold?: PersistedHold | undefined;
  /** Why the index was rebuilt. */
  readonly rebuilt?: string | undefined;
}

/**
 * After this many keys without a large value, reads skip the place cache until they find one again.
 */
const KEYS_WITHOUT_LARGE = 4096;

type LargeValue = Place & { readonly head: Uint8Array };

interface Write extends BackgroundWrite {
  /** Called when the index has caught up with the log and no write is in flight. */
  readonly atRest?: (() => void) | undefined;
  readonly done: Deferred<void>;
}

/**
 * An ordered map that stores its values in a log and uses a second map as the index.
 *
 * Each batch is one frame. The index is updated, without a sync, only after the frame is durable.
 * The index therefore never points to missing data, and any update lost in a crash is in the frames
 * after the last checkpoint.
 */
export class LogStorage implements RecordStorage, LogUpkeep {
  readonly #parts: LogStorageParts;
  readonly #places = new PlaceCache();
  readonly #proposals: ProposalEntries;
  readonly #locating: LocatorParts;
  readonly #values: ValueReader;
  readonly #queue: Write[] = [];
  #keysSinceLarge = 0;
  #isWorking = false;
  #indexedBytes = 0;
  #idle: Deferred<void> | undefined;
  #failed: Error | undefined;
  /** The byte count and time at the last checkpoint, and the operations since. */
  #since = { writtenBytes: 0, operations: 0, ms: 0 };
  readonly #checkpoints = new TaskQueue();
  #queuedCheckpoints = 0;
  /** The segments of the last two checkpoints. The last is only in LevelDB's log, where damage can silently undo it. */
  #checkpointed = { last: 0, previous: 0 };
  readonly #indexDamage = new Deferred<string>();
  #onCorrupt: ((dataKey: Uint8Array) => void) | undefined;
  readonly #holds: SegmentHolds;
  /** Called just before the next segment begins. */
  readonly #atTurn: (() => void)[] = [];
  readonly #collector: Collector;
  readonly #migration: Migration;

  constructor(parts: LogStorageParts) {
    this.#parts = parts;
    const { index, files } = parts;
    const proposals = (this.#proposals = new ProposalEntries(index));
    const places = this.#places;
    this.#locating = { index, places, proposals, isRebuildable: () => this.isRebuildable() };
    this.#values = new ValueReader({
      files,
      current: (key) => proposals.get(key),
    });
    this.#since.ms = parts.env.clock.monotonicMs();
    const write = (background: BackgroundWrite): Promise<void> => this.#enqueue(background);
    const onIndexDamage = this.reportIndexDamage.bind(this);
    this.#holds = new SegmentHolds(files, parts.table, parts.hold);
    this.#collector = new Collector({
      ...parts,
      knownPlace: (key) => knownPlace(this.#locating, key),
      holds: this.#holds,
      write,
      checkpointed: () => this.#checkpointed.previous,
      checkpoint: () => this.checkpoint(),
      gapBefore: () => decodeGap(parts.carried.get(GAP_KEY)),
      onCorrupt: (key) => {
        if (isDataKey(key)) this.#onCorrupt?.(key);
      },
      onIndexDamage,
    });
    this.#migration = new Migration({ ...parts, write, onIndexDamage });
  }

  /** Starts garbage collection and the migration of format 1 values in the background. */
  start(): void {
    this.#collector.start();
    this.#migration.start();
  }

  get(key: Uint8Array): Eventually<Uint8Array | undefined> {
    const large = this.#largeAt(key);
    if (large !== undefined) return this.#values.valueAt(key, large);
    const note = this.#places.reading();
    return whenReady(this.#proposals.get(key), (held) => {
      const stored = held && valueOrPlace(key, held);
      if (stored === undefined || stored instanceof Uint8Array) return stored;
      this.#keysSinceLarge = 0;
      note(key, stored);
      return this.#values.valueAt(key, stored);
    });
  }

  async getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    return await this.#values.values(keys, await this.#proposals.getMany(keys));
  }

  getHead(key: Uint8Array, forWrite = false): Eventually<ValueHead | undefined> {
    const large = this.#largeAt(key);
    if (large !== undefined) return { length: plainLength(large), bytes: large.head };
    const note = this.#places.reading();
    return whenReady(this.#proposals.get(key), (held) => {
      if (forWrite && isRecordKey(key)) note(key, placeOf(key, held));
      return held && headOf(key, held);
    });
  }

  /** Returns the cached location of a large value. */
  #largeAt(key: Uint8Array): LargeValue | undefined {
    // The cache cannot help when all values are small.
    if (++this.#keysSinceLarge > KEYS_WITHOUT_LARGE) return undefined;
    if (!isRecordKey(key) || isOpenKey(key)) return undefined;
    const value = this.#places.get(key);
    if (typeof value !== 'object' || value.head === undefined) return undefined;
    this.#keysSinceLarge = 0;
    return value as LargeValue;
  }

  /** Resolves when the write is durable, regardless of `sync`. */
  write(operations: readonly BatchOperation[]): Promise<void> {
    const changes = mapped(operations, this.#parts.compression.frameOperation);
    const written = this.#enqueue({ moves: [], operations: changes });
    let bytes = sizeOf(operations);
    for (const one of changes) if (one.kind === 'put') bytes -= one.original?.savedBytes ?? 0;
    const throttled = this.#collector.admit(bytes);
    return throttled === undefined
      ? written
      : Promise.all([written, throttled]).then(() => undefined);
  }

  #enqueue({ moves, operations, atRest }: Omit<Write, 'done'>): Promise<void> {
    if (this.#failed !== undefined) return Promise.reject(this.#failed);
    const done = new Deferred<void>();
    this.#queue.push({ moves, operations, atRest, done });
    if (!this.#isWorking) void this.#work();
    return done.promise;
  }

  iterate(range: KeyRange): AsyncIterable<StorageEntry> {
    return eachOfPages(this.#pages(this.#proposals.iterate(range)));
  }

  iterateHeads(range: KeyRange): AsyncIterable<HeadEntry> {
    return headsIn(this.#proposals.iterate(range), (error) => {
      this.#failIfDamaged(error);
    });
  }

  /**
   * Estimates a range's size on disk. For records, it adds a share of the live log bytes in
   * proportion to the range's share of the index.
   */
  async approximateSize(range: KeyRange): Promise<number> {
    const { index, table } = this.#parts;
    const [indexBytes, recordBytes] = await Promise.all([
      index.approximateSize(range),
      index.approximateSize(DATA_KEYS),
    ]);
    if (!isRecordKey(range.gte) || recordBytes === 0) return indexBytes;
    return indexBytes + Math.round((indexBytes / recordBytes) * table.totals.liveBytes);
  }

  async properties(): Promise<Readonly<Record<string, string>>> {
    return await this.#parts.index.properties();
  }

  async figures(): Promise<StorageFigures> {
    return await this.#parts.index.figures();
  }

  logFigures(): LogFigures {
    const { table, log, rebuilt } = this.#parts;
    const { bytes, liveBytes } = table.totals;
    return {
      segments: table.size,
      bytes,
      neededBytes: Math.max(0, liveBytes),
      savedBytes: this.#parts.compression.savedBytes,
      writtenBytes: log.writtenBytes,
      indexedBytes: this.#indexedBytes,
      ...this.#collector.figures,
      migration: this.#migration.figures,
      rebuilt,
    };
  }

  logUpkeep(): LogUpkeep {
    return this;
  }

  async reclaim(signal: AbortSignal): Promise<void> {
    const { log, table, limits } = this.#parts;
    const { bytes, liveBytes } = table.at(log.end.segment);
    if (bytes - liveBytes > Math.max(limits.moveBytes, bytes * limits.garbage.from)) {
      await log.sealEarly();
      await this.#enqueue({ moves: [], operations: [] });
    }
    await this.#collector.reclaim(log.end.segment, signal);
  }

  async convert(signal: AbortSignal, onShare: (share: number) => void): Promise<void> {
    const { log, table, compression } = this.#parts;
    if (!compression.isUsed()) {
      onShare(1);
      return;
    }
    await log.sealEarly();
    await this.#enqueue({ moves: [], operations: [] });
    const sealed = table.all().slice(0, -1);
    for (const [at, { number }] of sealed.entries()) {
      await this.#collector.reclaim(number, signal, true);
      if (!signal.aborted) onShare((at + 1) / sealed.length);
    }
  }

  async seal(): Promise<SealedLog> {
    const { log, table } = this.#parts;
    let sealed: SealedLog | undefined;
    // Any later, the collector could drop a segment whose records it moved into the new one.
    this.#atTurn.push(() => {
      if (this.isRebuildable()) sealed = this.#holds.hold(table.all());
    });
    await log.sealEarly();
    // Once the new segment has a durable frame, recovery never writes to the sealed ones.
    await this.#enqueue({ moves: [], operations: [] });
    if (sealed !== undefined) return sealed;
    throw log.failure ?? new KvError('KV_UNAVAILABLE', 'the record log does not hold all data yet');
  }

  batchBytes(): number {
    return this.#collector.batchBytes;
  }

  borrowedBytes(): number {
    return this.#collector.borrowedBytes;
  }

  persistedHold(): SegmentHold | undefined {
    return this.#holds.persisted;
  }

  heldBytes(): number {
    return this.#holds.droppedBytes;
  }

  segments(): readonly Segment[] {
    return this.#parts.table.all();
  }

  checkSegment(number: number): AsyncIterable<CheckedPart> {
    return checkSegment(this.#parts, number);
  }

  isRebuildable(): boolean {
    const { carried, table } = this.#parts;
    const hasGap = table.all()[0]!.number < decodeGap(carried.get(GAP_KEY));
    return carried.get(WHOLE_KEY) !== undefined && !hasGap;
  }

  onCorruptRecord(listener: (dataKey: Uint8Array) => void): void {
    this.#onCorrupt = listener;
  }

  indexDamage(): Promise<string> {
    return this.#indexDamage.promise;
  }

  reportIndexDamage(detail: string): void {
    this.#fail(new StoreDamage(detail), []);
  }

  async checkEntry(key: Uint8Array): Promise<void> {
    // If the index cannot be rebuilt, the record is healed like any other corrupt record.
    if (!this.isRebuildable()) return;
    try {
      if (await this.#isEntryDamaged(key)) this.reportIndexDamage('An index entry is damaged');
    } catch (error) {
      if (!(error instanceof StoreDamage)) throw error;
      this.#fail(error, []);
    }
  }

  async #isEntryDamaged(key: Uint8Array): Promise<boolean> {
    const { index, files } = this.#parts;
    const held = await index.get(key);
    if (held === undefined) return false;
    const entry = decodeIndexEntry(key, held);
    if (entry === undefined) return true;
    const { value, place } = entry;
    if (value === undefined || isWholeValue(key, value, place.length)) return false;
    return await isWholeInLog(files, key, place);
  }

  async compact(range: Pick<KeyRange, 'gte' | 'lt'>): Promise<void> {
    await this.#parts.index.compact(range);
  }

  async flush(): Promise<void> {
    await this.#parts.index.flush();
  }

  /**
   * Writes the first frame of a new or salvaged log. `isWhole` means that no record is outside the
   * log.
   */
  async begin(isWhole: boolean): Promise<void> {
    const whole = new Uint8Array(0);
    const mark: BatchOperation = isWhole
      ? { type: 'put', key: WHOLE_KEY, value: whole }
      : { type: 'del', key: WHOLE_KEY };
    this.#parts.carried.apply(this.#parts.compression.frameOperation(mark));
    // Write the log first here too, because a non-empty index must have a log.
    await this.#writeFirstFrame();
    await this.#parts.index.write([mark], { sync: false });
    await this.checkpoint();
  }

  /** Takes a checkpoint and closes, so the next startup has nothing to replay. */
  async close(): Promise<void> {
    await Promise.all([this.#collector.stop(), this.#migration.stop()]);
    const { env, index, files } = this.#parts;
    if (this.#failed === undefined)
      await this.checkpoint().catch((error: unknown) => {
        env.log.warn('could not take a checkpoint; the next startup will replay more of the log', {
          error,
        });
      });
    if (this.#isWorking) await (this.#idle ??= new Deferred<void>()).promise;
    await this.#parts.keyFiles.idle();
    await index.close();
    await files.close();
  }

  /**
   * Flushes all writes so far into synced index tables. Checkpoints run one at a time.
   * @throws KvError KV_STORE_FAILED
   */
  async checkpoint(): Promise<void> {
    this.#queuedCheckpoints += 1;
    await this.#checkpoints.run(() => this.#takeCheckpoint());
  }

  async #takeCheckpoint(): Promise<void> {
    const { env, index, log, table } = this.#parts;
    this.#queuedCheckpoints -= 1;
    const noted = await new Promise<Checkpoint>((resolve, reject) => {
      this.#since = {
        writtenBytes: log.writtenBytes,
        operations: 0,
        ms: env.clock.monotonicMs(),
      };
      const atRest = (): void => {
        resolve({ ...log.end, table: table.encode() });
      };
      this.#enqueue({ moves: [], operations: [], atRest }).catch(reject);
    });
    await index.flush();
    const value = encodeCheckpoint(noted);
    await index.write([{ type: 'put', key: CHECKPOINT_KEY, value }], { sync: true });
    this.#checkpointed = { last: noted.segment, previous: this.#checkpointed.last };
  }

  /**
   * Commits one frame after another. A usual frame waits only for its write to the log, because each
   * `await` costs more than the work around it.
   */
  async #work(): Promise<void> {
    const { index, log, compression } = this.#parts;
    this.#isWorking = true;
    let writes: readonly Write[] = [];
    try {
      while (this.#queue.length > 0) {
        if (log.isTurning) await this.#beginSegment();
        writes = this.#queue.splice(0);
        const locator = new Locator(this.#locating);
        const locating = locator.locate(writes);
        if (locating !== undefined) await locating;
        const upgrading = compression.count(locator);
        if (upgrading !== undefined) await upgrading;
        if (locator.operations.length > 0) {
          const entries: BatchOperation[] = [];
          await log.append(locator.operations, this.#placing(locator, entries));
          await index.write(this.#indexBatch(locator, entries), { sync: false });
          locator.finish();
          this.#collector.wake();
        }
        if (this.#proposals.isFull || writes.some(({ atRest }) => atRest !== undefined))
          await this.#proposals.spill();
        this.#acknowledge(writes);
        writes = [];
      }
    } catch (error) {
      this.#fail(error, writes);
    }
    this.#isWorking = false;
    this.#idle?.resolve();
    this.#idle = undefined;
  }

  #acknowledge(writes: readonly Write[]): void {
    for (const { done, atRest } of writes) {
      atRest?.();
      done.resolve();
    }
    if (this.#queuedCheckpoints === 0 && this.#isCheckpointDue())
      this.checkpoint().catch((error: unknown) => {
        this.#fail(error, []);
      });
  }

  /** Stops all writes, because it is unknown how much of a failed batch reached the log. */
  #fail(error: unknown, writes: readonly Write[]): void {
    this.#failed ??= asError(error);
    if (error instanceof StoreDamage) this.#indexDamage.resolve(error.message);
    void this.#collector.stop();
    void this.#migration.stop();
    for (const { done } of [...writes, ...this.#queue.splice(0)]) done.reject(error);
  }

  #failIfDamaged(error: unknown): void {
    if (error instanceof StoreDamage && this.isRebuildable()) this.#fail(error, []);
  }

  /** Counts each operation as the frame is encoded, and adds the entries of raw keys to `entries`. */
  #placing({ records }: Locator, entries: BatchOperation[]): Placed {
    const { log, table, carried } = this.#parts;
    const { segment } = log.end;
    let next = 0;
    return (operation, place) => {
      const record = records[next++];
      const replaced = record === undefined ? NOTHING_REPLACED : this.#replace(record, place);
      const entry = applyOperation(table, segment, { operation, replaced, place });
      if (record !== undefined) record.entry = entry;
      else if (entry !== undefined) entries.push(entry);
      carried.apply(operation);
      return replaced;
    };
  }

  /** Completes the index's batch for the frame that has just become durable. */
  #indexBatch(locator: Locator, entries: BatchOperation[]): readonly BatchOperation[] {
    locator.addEntries(entries);
    const value = sealU48(APPLIED_KEY, this.#parts.log.end.number);
    entries.push({ type: 'put', key: APPLIED_KEY, value });
    this.#indexedBytes += sizeOf(entries);
    this.#since.operations += locator.operations.length;
    return entries;
  }

  /** Notes a key's new location and returns the record that it replaces. */
  #replace(record: Located, place: Place | undefined): Replaced {
    const { key, hash, place: before } = record;
    record.place = place ?? 'none';
    if (!record.isProposal) this.#places.invalidate(hash);
    this.#collector.changed(key, hash, before);
    if (typeof before === 'string') return NOTHING_REPLACED;
    return { segment: before.segment, bytes: logBytesOf(key, before) };
  }

  /**
   * Starts a segment. Its first frame repeats the state that the collector does not move out of
   * older segments.
   */
  async #beginSegment(): Promise<void> {
    for (const listener of this.#atTurn.splice(0)) listener();
    this.#parts.log.turn();
    await this.#writeFirstFrame();
  }

  async #writeFirstFrame(): Promise<void> {
    const { carried, log, table } = this.#parts;
    const value = seal(SEGMENTS_KEY, table.encode());
    const segments = { kind: 'put-raw', key: SEGMENTS_KEY, value } as const;
    await log.append([...carried.all(), segments], () => NOTHING_REPLACED);
  }

  #isCheckpointDue(): boolean {
    const { log, env, limits } = this.#parts;
    const { operations, writtenBytes, ms } = this.#since;
    return (
      operations >= limits.checkpoint.operations ||
      log.writtenBytes - writtenBytes >= limits.checkpoint.bytes ||
      env.clock.monotonicMs() - ms >= limits.checkpoint.ms
    );
  }

  async *#pages(
    entries: AsyncIterable<StorageEntry>,
  ): AsyncGenerator<StorageEntry[], void, undefined> {
    let page: StorageEntry[] = [];
    let leftBytes = PAGE.firstBytes;
    try {
      for await (const entry of entries) {
        page.push(entry);
        leftBytes -= lengthOf(entry);
        if (page.length < PAGE.entries && leftBytes > 0) continue;
        yield await this.#values.entries(page);
        page = [];
        leftBytes = PAGE.bytes;
      }
    } catch (error) {
      this.#failIfDamaged(error);
      throw error;
    }
    yield await this.#values.entries(page);
  }
}
