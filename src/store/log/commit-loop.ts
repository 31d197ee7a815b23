import { STATE_PREFIX } from '../../core/serial/state-format.js';
import type { NodeEnv } from '../../env/env.js';
import type { BatchOperation, Storage } from '../../env/storage.js';
import { asError } from '../../stdx/as-error.js';
import { assert, AssertionFailure } from '../../stdx/assert.js';
import { sizeOf } from '../store-writer.js';
import { seal, sealU48 } from '../system-keys.js';
import { applyOperation } from './apply-operation.js';
import type { CarriedKeys } from './carried-keys.js';
import type { Checkpoints } from './checkpoints.js';
import type { Collector } from './collector/collector.js';
import type { Compression } from './compression.js';
import type { BackgroundWrite } from './collector/evacuation.js';
import { assertOperation } from './frame-invariants.js';
import type { OnPlaced } from './frame-writer.js';
import { logBytesOf, NOTHING_REPLACED, removalBytesOf, type ReplacedRecord } from './frame.js';
import type { Place } from './index-entry.js';
import { Locator, type LocatedKey, type LocatorParts } from './locator.js';
import { APPLIED_KEY, SEGMENTS_KEY } from './own-keys.js';
import type { RecordLog } from './record-log.js';
import type { RemovedGarbage } from './collector/removed-garbage.js';
import type { SegmentTable } from './segment-table.js';
import { SEGMENT_HEADER } from './segment.js';
import { SerialStateSize } from './serial-state-size.js';

interface CommitLoopParts {
  readonly env: Pick<NodeEnv, 'log'>;
  readonly index: Storage;
  readonly log: RecordLog;
  readonly table: SegmentTable;
  readonly carried: CarriedKeys;
  readonly compression: Compression;
  readonly locating: LocatorParts;
  readonly collector: Pick<Collector, 'changed' | 'wake'>;
  readonly removed: Pick<RemovedGarbage, 'add' | 'addEntry' | 'save'>;
  readonly checkpoints: Checkpoints;
  /** Called for each failure, before the waiting writes are rejected. */
  readonly onFailed: (error: unknown) => void;
}

interface QueuedWrite extends BackgroundWrite {
  /** Called when the index has caught up with the log and no write is in flight. */
  readonly atRest?: (() => void) | undefined;
  readonly done: PromiseWithResolvers<void>;
}

/**
 * The only writer of a record log and its index. The writes that are waiting share one frame.
 *
 * The index is updated, without a sync, only after the frame is durable. The index therefore never
 * points to missing data, and any update lost in a crash is in the frames after the last checkpoint.
 */
export class CommitLoop {
  readonly serialState: SerialStateSize;
  /** Listeners that run once, just before the next segment begins. */
  readonly #atTurn: (() => void)[] = [];
  readonly #parts: CommitLoopParts;
  readonly #queue: QueuedWrite[] = [];
  #isWorking = false;
  #indexedBytes = 0;
  #idle: PromiseWithResolvers<void> | undefined;
  #failed: Error | undefined;

  constructor(parts: CommitLoopParts) {
    this.#parts = parts;
    this.serialState = new SerialStateSize(parts.index, parts.env.log);
  }

  /** Bytes written to the index since startup. */
  get indexedBytes(): number {
    return this.#indexedBytes;
  }

  get hasFailed(): boolean {
    return this.#failed !== undefined;
  }

  /** Returns a promise of the moment when no write is left, unless that is now. */
  idle(): Promise<void> | undefined {
    return this.#isWorking ? (this.#idle ??= Promise.withResolvers<void>()).promise : undefined;
  }

  beforeNextSegment(listener: () => void): void {
    this.#atTurn.push(listener);
  }

  /** Resolves when the write is durable and in the index. */
  enqueue({ moves, operations, atRest }: Omit<QueuedWrite, 'done'>): Promise<void> {
    if (this.#failed !== undefined) return Promise.reject(this.#failed);
    const done = Promise.withResolvers<void>();
    this.#queue.push({ moves, operations, atRest, done });
    if (!this.#isWorking) void this.#commitQueued();
    return done.promise;
  }

  /**
   * Commits one frame after another. A usual frame waits only for its write to the log, because each
   * `await` costs more than the work around it.
   */
  async #commitQueued(): Promise<void> {
    const { index, log, compression, locating, collector, removed } = this.#parts;
    this.#isWorking = true;
    let writes: readonly QueuedWrite[] = [];
    try {
      while (this.#queue.length > 0) {
        if (log.isTurning) await this.#beginSegment();
        writes = this.#queue.splice(0);
        const locator = new Locator(locating, log.end.segment);
        const reading = locator.locate(writes);
        if (reading !== undefined) await reading;
        const upgrading = compression.count(locator);
        if (upgrading !== undefined) await upgrading;
        removed.save(locator.operations);
        if (locator.operations.length > 0) {
          const entries: BatchOperation[] = [];
          await log.append(locator.operations, this.#placeOperations(locator, entries));
          await index.write(this.#completeIndexBatch(locator, entries), { sync: false });
          locator.finish();
          collector.wake();
        }
        if (locating.proposals.isFull || writes.some(({ atRest }) => atRest !== undefined))
          await locating.proposals.spill();
        this.#acknowledge(writes);
        writes = [];
      }
    } catch (error) {
      this.fail(error, writes);
    }
    this.#isWorking = false;
    this.#idle?.resolve();
    this.#idle = undefined;
  }

  #acknowledge(writes: readonly QueuedWrite[]): void {
    for (const { done, atRest } of writes) {
      atRest?.();
      done.resolve();
    }
    const { checkpoints } = this.#parts;
    if (checkpoints.isDue())
      checkpoints.take().catch((error: unknown) => {
        this.fail(error);
      });
  }

  /** Stops all writes, because it is unknown how much of a failed batch reached the log. */
  fail(error: unknown, writes: readonly QueuedWrite[] = []): void {
    this.#failed ??= asError(error);
    this.#parts.onFailed(error);
    for (const { done } of [...writes, ...this.#queue.splice(0)]) done.reject(error);
    // A bug must end the process under its own name, and not pass for a fault of the disk.
    if (error instanceof AssertionFailure) void Promise.reject(error);
  }

  /** Counts each operation as the frame is encoded, and adds the entries of raw keys to `entries`. */
  #placeOperations({ records }: Locator, entries: BatchOperation[]): OnPlaced {
    const { log, table, carried, checkpoints, removed } = this.#parts;
    const { segment } = log.end;
    let next = 0;
    return (operation, place) => {
      const record = records[next++];
      assertOperation(operation, table, checkpoints.safeSegment);
      assert(
        (record !== undefined) === (operation.kind === 'put' || operation.kind === 'remove'),
        'each change of a record knows the record that it replaces',
      );
      const replaced = record === undefined ? NOTHING_REPLACED : this.#replace(record, place);
      const entry = applyOperation(table, segment, { operation, replaced, place });
      if (record !== undefined) record.entry = entry;
      else if (entry !== undefined) entries.push(entry);
      carried.apply(operation);
      if (operation.kind === 'remove' && operation.removal?.group !== undefined) {
        removed.add(operation.removal.group, replaced.segment, replaced.bytes);
        removed.addEntry(operation.removal.group, segment, removalBytesOf(operation.key));
      }
      return replaced;
    };
  }

  /** Completes the index's batch for the frame that has just become durable. */
  #completeIndexBatch(locator: Locator, entries: BatchOperation[]): readonly BatchOperation[] {
    assert(!this.#parts.log.isAppending, 'a frame is durable before it reaches the index');
    locator.addEntries(entries);
    const value = sealU48(APPLIED_KEY, this.#parts.log.end.number);
    entries.push({ type: 'put', key: APPLIED_KEY, value });
    const bytes = sizeOf(entries);
    this.#indexedBytes += bytes;
    this.#parts.checkpoints.count(locator.operations.length, bytes);
    return entries;
  }

  /** Notes a key's new location and returns the record that it replaces. */
  #replace(record: LocatedKey, place: Place | undefined): ReplacedRecord {
    const { key, hash, place: before } = record;
    record.place = place ?? 'none';
    if (!record.isProposal) this.#parts.locating.places.invalidate(hash);
    this.#parts.collector.changed(key, hash, before);
    if (key[0] === STATE_PREFIX && !record.isProposal)
      this.serialState.changed(key, typeof before === 'string' ? undefined : before, place);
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
    await this.writeFirstFrame();
  }

  async writeFirstFrame(): Promise<void> {
    const { carried, log, table } = this.#parts;
    assert(log.end.position === SEGMENT_HEADER, 'a first frame begins its segment');
    const value = seal(SEGMENTS_KEY, table.encode());
    const segments = { kind: 'put-raw', key: SEGMENTS_KEY, value } as const;
    await log.append([...carried.all(), segments], () => NOTHING_REPLACED);
  }
}
