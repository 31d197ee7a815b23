import { KvError } from '../../core/errors.js';
import { DATA_KEYS } from '../../core/version/data-key.js';
import type { LogFigures } from '../../core/views/log-views.js';
import type { NodeEnv } from '../../env/env.js';
import type { OrderedRead, WantedRecords } from '../../env/ordered-read.js';
import type {
  BatchOperation,
  BatchOptions,
  CheckedPart,
  KeyRange,
  LogFolder,
  LogHistory,
  LogRoom,
  LogUpkeep,
  PendingSeal,
  RecordStorage,
  SealedLog,
  SegmentHold,
  Storage,
  StorageFigures,
  SweptKind,
} from '../../env/storage.js';
import { StoreDamage } from '../../env/store-damage.js';
import { mapped } from '../../stdx/filled.js';
import { sizeOf } from '../store-writer.js';
import type { CarriedKeys } from './carried-keys.js';
import { checkSegment } from './check-segment.js';
import { Checkpoints } from './checkpoints.js';
import { Collector } from './collector/collector.js';
import { SpaceAccount } from './collector/space-account.js';
import { isBelow, thresholdsOf } from './collector/space.js';
import { CommitLoop } from './commit-loop.js';
import type { Compression } from './compression.js';
import type { BackgroundWrite } from './collector/evacuation.js';
import { decodeIndexEntry } from './index-entry.js';
import { KeptSegments, type PersistedHistory } from './kept-segments.js';
import type { KeyFiles } from './key-files.js';
import { knownPlace } from './locator.js';
import type { LogLimits } from './log-limits.js';
import { LogOrderRead } from './log-order-read.js';
import { LogReads } from './log-reads.js';
import { Migration } from './migration.js';
import { decodeGap, GAP_KEY, WHOLE_KEY } from './own-keys.js';
import { PlaceCache } from './place-cache.js';
import { ProposalEntries } from './proposal-entries.js';
import { RangeRemovals } from './collector/range-removals.js';
import { isDataKey, isRecordKey, isWholeValue } from './record-keys.js';
import type { RecordLog } from './record-log.js';
import { SegmentHolds, type PersistedHold } from './segment-holds.js';
import type { Segment, SegmentTable } from './segment-table.js';
import { SweptValues } from './swept-values.js';
import { isWholeInLog } from './value-reader.js';

export interface LogStorageParts {
  readonly env: Pick<NodeEnv, 'clock' | 'background' | 'log' | 'disk'>;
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
  readonly history?: PersistedHistory | undefined;
  /** Why the index was rebuilt. */
  readonly rebuilt?: string | undefined;
}

/** An ordered map that stores its values in a log and uses a second map as the index. */
export class LogStorage extends LogReads implements RecordStorage, LogUpkeep {
  readonly #parts: LogStorageParts;
  readonly #removals: RangeRemovals;
  readonly #account: SpaceAccount;
  readonly #commits: CommitLoop;
  readonly #checkpoints: Checkpoints;
  readonly #holds: SegmentHolds;
  readonly #kept: KeptSegments;
  readonly #collector: Collector;
  readonly #migration: Migration;
  readonly #swept = new SweptValues();
  readonly #indexDamage = Promise.withResolvers<string>();
  #onCorrupt: ((dataKey: Uint8Array) => void) | undefined;

  constructor(parts: LogStorageParts) {
    const { index, files } = parts;
    const places = new PlaceCache(parts.limits.placeCacheBytes);
    const proposals = new ProposalEntries(index);
    super({ files, places, proposals, onScanError: (error) => this.#failIfDamaged(error) });
    this.#parts = parts;
    const locating = { index, places, proposals, isRebuildable: () => this.isRebuildable() };
    const checkpoints = (this.#checkpoints = new Checkpoints({
      ...parts,
      atRest: (atRest) => this.#commits.enqueue({ moves: [], operations: [], atRest }),
    }));
    const write = (background: BackgroundWrite): Promise<void> => this.#commits.enqueue(background);
    const onIndexDamage = this.reportIndexDamage.bind(this);
    const gapBefore = (): number => decodeGap(parts.carried.get(GAP_KEY));
    const holds = (this.#holds = holdsOf(parts));
    const plentyBytes = (): number => thresholdsOf(account.snapshot()).plenty;
    const kept = (this.#kept = new KeptSegments({ holds, gapBefore, plentyBytes, ...parts }));
    const env = { clock: parts.env.clock, disk: kept };
    const indexedBytes = (): number => this.#commits.indexedBytes;
    const account = (this.#account = new SpaceAccount({ ...parts, indexedBytes, env }));
    this.#removals = new RangeRemovals({
      ...parts,
      write: (operations) => write({ moves: [], operations }),
      isShort: () => isBelow(account.snapshot(), 'plenty'),
      onWork: () => this.#collector.look(),
    });
    const collector = (this.#collector = new Collector({
      ...parts,
      removals: this.#removals,
      account,
      indexedBytes,
      knownPlace: (key) => knownPlace(locating, key),
      holds: { remove: kept.remove.bind(kept), pinnedBelow: holds.pinnedBelow.bind(holds) },
      swept: this.#swept,
      write: (background) => this.#writeCollected(background),
      checkpointed: () => checkpoints.safeSegment,
      checkpoint: () => checkpoints.take(),
      gapBefore,
      onCorrupt: (key) => {
        if (isDataKey(key)) this.#onCorrupt?.(key);
      },
      onIndexDamage,
    }));
    this.#migration = new Migration({ ...parts, write, onIndexDamage });
    const onFailed = (error: unknown): void => {
      if (error instanceof StoreDamage) this.#indexDamage.resolve(error.message);
      void collector.stop();
      void this.#migration.stop();
    };
    const removed = this.#removals.garbage;
    this.#commits = new CommitLoop({
      ...parts,
      locating,
      collector,
      removed,
      checkpoints,
      onFailed,
    });
  }

  /** Starts garbage collection and the migration of format 1 values in the background. */
  start(): void {
    this.#collector.start();
    this.#migration.start();
    void this.#commits.serialState.measure();
  }

  /** Resolves when the write is durable, regardless of `sync`. */
  write(operations: readonly BatchOperation[], options?: BatchOptions): Promise<void> {
    const changes = mapped(operations, this.#parts.compression.frameOperation);
    const written = this.#commits.enqueue({ moves: [], operations: changes });
    let bytes = sizeOf(operations);
    for (const one of changes) if (one.kind === 'put') bytes -= one.original?.savedBytes ?? 0;
    const upkeepBytes = bytes * (options?.upkeepShare ?? 0);
    bytes -= upkeepBytes;
    const churnBytes = Math.min(bytes, options?.churnBytes ?? bytes);
    const throttled = this.#collector.admit(upkeepBytes, bytes, churnBytes);
    return throttled === undefined
      ? written
      : Promise.all([written, throttled]).then(() => undefined);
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

  levelBytes(): readonly number[] {
    return this.#parts.index.levelBytes();
  }

  tableSizes(): ReturnType<RecordStorage['tableSizes']> {
    return this.#parts.index.tableSizes();
  }

  compactingBytes(): Promise<number> {
    return this.#parts.index.compactingBytes();
  }

  logFigures(): LogFigures {
    const { table, log, rebuilt } = this.#parts;
    const { bytes, liveBytes } = table.totals;
    return {
      segments: table.size,
      bytes,
      neededBytes: Math.max(0, liveBytes),
      savedBytes: this.#parts.compression.savedBytes,
      tableBytes: this.levelBytes().reduce((sum, level) => sum + level, 0),
      serialBytes: this.#commits.serialState.bytes,
      writtenBytes: log.writtenBytes,
      indexedBytes: this.#commits.indexedBytes,
      ...this.#collector.figures,
      migration: this.#migration.figures,
      rebuilt,
    };
  }

  logUpkeep(): LogUpkeep {
    return this;
  }

  removals(): RangeRemovals {
    return this.#removals;
  }

  noteSwept(kind: SweptKind, beforeMs: number): void {
    this.#swept.note(kind, beforeMs);
  }

  async reclaim(signal: AbortSignal): Promise<void> {
    const { log, table, limits } = this.#parts;
    const { bytes, liveBytes } = table.at(log.end.segment);
    if (bytes - liveBytes > Math.max(limits.moveBytes, bytes * limits.garbage.from)) {
      await log.sealEarly();
      await this.#commits.enqueue({ moves: [], operations: [] });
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
    await this.#commits.enqueue({ moves: [], operations: [] });
    const sealed = table.all().slice(0, -1);
    for (const [at, { number }] of sealed.entries()) {
      await this.#collector.reclaim(number, signal, true);
      if (!signal.aborted) onShare((at + 1) / sealed.length);
    }
  }

  beginSeal(): PendingSeal {
    return this.#kept.beginSeal();
  }

  history(): LogHistory {
    return this.#kept;
  }

  async seal(pending?: PendingSeal): Promise<SealedLog> {
    const { log } = this.#parts;
    let sealed: SealedLog | undefined;
    // Any later, the collector could drop a segment whose records it moved into the new one.
    this.#commits.beforeNextSegment(() => {
      if (this.isRebuildable()) sealed = this.#kept.seal(pending);
    });
    await log.sealEarly();
    // Once the new segment has a durable frame, recovery never writes to the sealed ones.
    await this.#commits.enqueue({ moves: [], operations: [] });
    if (sealed !== undefined) return sealed;
    throw log.failure ?? new KvError('KV_UNAVAILABLE', 'the record log does not hold all data yet');
  }

  batchBytes(): number {
    return this.#collector.batchBytes;
  }

  excessBytes(): number {
    return this.#collector.pressure.excessBytes;
  }

  room(): LogRoom {
    return this.#collector.room;
  }

  async measureRoom(): Promise<number | undefined> {
    const { freeBytes, thresholds } = this.room();
    // The index lists its files for this figure.
    const isNear = freeBytes < 2 * thresholds.write;
    const before = isNear ? await this.compactingBytes() : 0;
    await this.#account.measure();
    return isNear && (await this.compactingBytes()) < before ? undefined : before;
  }

  admitsUpkeep(queuedBytes = 0): boolean {
    return this.#collector.admitsUpkeep(queuedBytes);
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

  markDamaged(number: number): void {
    const { env, table } = this.#parts;
    table.markDamaged(number);
    this.#kept.giveUp(number).catch((error: unknown) => {
      env.log.warn('could not delete a damaged segment', { number, error });
    });
  }

  readInOrder(wanted: WantedRecords): Promise<OrderedRead | undefined> {
    const movedBytes = (): number => this.#collector.figures.movedBytes;
    const onScanError = this.#failIfDamaged.bind(this);
    return LogOrderRead.open({ movedBytes, onScanError, ...this.#parts }, wanted);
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
    this.#commits.fail(new StoreDamage(detail));
  }

  async checkEntry(key: Uint8Array): Promise<void> {
    // If the index cannot be rebuilt, the record is healed like any other corrupt record.
    if (!this.isRebuildable()) return;
    try {
      if (await this.#isEntryDamaged(key)) this.reportIndexDamage('An index entry is damaged');
    } catch (error) {
      if (!(error instanceof StoreDamage)) throw error;
      this.#commits.fail(error);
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
    await this.#commits.writeFirstFrame();
    await this.#parts.index.write([mark], { sync: false });
    await this.checkpoint();
  }

  /** Takes a checkpoint and closes, so the next startup has nothing to replay. */
  async close(): Promise<void> {
    this.#commits.serialState.stop();
    await Promise.all([this.#collector.stop(), this.#migration.stop()]);
    const { env, index, files } = this.#parts;
    if (!this.#commits.hasFailed)
      await this.checkpoint().catch((error: unknown) => {
        env.log.warn('could not take a checkpoint; the next startup will replay more of the log', {
          error,
        });
      });
    const committing = this.#commits.idle();
    if (committing !== undefined) await committing;
    await this.#parts.keyFiles.idle();
    await index.close();
    await files.close();
  }

  /**
   * Flushes all writes so far into synced index tables.
   * @throws KvError KV_STORE_FAILED
   */
  checkpoint(): Promise<void> {
    return this.#checkpoints.take();
  }

  #writeCollected(background: BackgroundWrite): Promise<void> {
    const [first] = background.operations;
    if (first?.kind === 'drop') this.#kept.willDrop(first.segment);
    return this.#commits.enqueue(background);
  }

  #failIfDamaged(error: unknown): void {
    if (error instanceof StoreDamage && this.isRebuildable()) this.#commits.fail(error);
  }
}

/** A file that the history keeps too reaches the holds when the history lets go of it. */
function holdsOf({ files, table, hold, history }: LogStorageParts): SegmentHolds {
  const kept = new Map(history?.segments.map((one) => [one.number, one]));
  return new SegmentHolds(files, { get: (number) => table.get(number) ?? kept.get(number) }, hold);
}
