import { expected, KvError } from '../core/errors.js';
import type { Buggify } from '../env/buggify.js';
import type { Clock } from '../env/clock.js';
import type { BatchOperation, RecordStorage, ValueHead } from '../env/storage.js';
import { StoreDamage } from '../env/store-damage.js';
import type { LatencyMeter } from '../measures/latency-meter.js';
import { asError } from '../stdx/as-error.js';
import { assert } from '../stdx/assert.js';
import { whenReady, type Eventually } from '../stdx/eventually.js';
import { MutationQueue } from './mutation-queue.js';
import type { Mutation, PendingMutation } from './mutation.js';
import { unreadable } from './read-many.js';
import type { Derivation, RecordChange } from './record-change.js';
import type { SequenceMarkers } from './sequence-markers.js';
import type { StoreMetrics } from './store-metrics.js';
import { CEILING_KEY, sealU48 } from './system-keys.js';
import { WriteBatch, type BatchRules, type Slot } from './write-batch.js';
import { assertChange, assertNoRecord, assertPending } from './write-invariants.js';

export interface WriterParts {
  readonly storage: RecordStorage;
  readonly markers: SequenceMarkers;
  readonly clock: Clock;
  readonly meter: LatencyMeter;
  readonly buggify: Buggify;
  readonly metrics: StoreMetrics;
  readonly derivations: readonly Derivation[];
  readonly rules: BatchRules;
  /** Called once, when the storage fails and no more writes can be acknowledged. */
  readonly onFailed: (error: KvError) => void;
}

/** The flush delay that buggify injects. It is longer than a read waits for a replica. */
const DELAYED_FLUSH_MS = 100;

/** Records read together, and how many of those reads may share the thread pool with clients' reads. */
const READ_KEYS = 128;
const DISK_READS = 16;
/** The bytes read after which a batch stops growing. Even a small delete may read a large value. */
const HELD_BYTES = 32 * 1024 * 1024;

interface PendingCeiling {
  readonly ms: number;
  readonly durable: PromiseWithResolvers<void>;
}

/**
 * The single writer of a shard. While one batch syncs, it gathers the next and reads the records
 * that it affects. It then writes, syncs and acknowledges that batch as a unit. At most one write
 * is in flight, so a crash can only truncate the end of the log.
 *
 * A key that the in-flight batch also touches is read from that batch, because the storage may not
 * show it yet. All earlier batches are durable and visible in the storage.
 */
export class StoreWriter {
  readonly #parts: WriterParts;
  readonly #queue = new MutationQueue();
  #gathering: WriteBatch;
  /** Limits the current batch to one mutation. */
  #isShort = false;
  #syncing: WriteBatch | undefined;
  #reading = false;
  #scheduled = false;
  #failed: KvError | undefined;
  #sequence: number;
  #writtenBytes = 0;
  #ceilings: PendingCeiling[] = [];
  #idle: PromiseWithResolvers<void> | undefined;
  readonly #atRest: ((failed: KvError | undefined) => void)[] = [];

  constructor(parts: WriterParts) {
    this.#parts = parts;
    this.#sequence = parts.markers.last;
    this.#gathering = this.#newBatch();
  }

  /** Sequence number of the last durable batch. */
  get sequence(): number {
    return this.#sequence;
  }

  get queueBytes(): number {
    return this.#queue.sizeBytes + this.#gathering.sizeBytes + (this.#syncing?.sizeBytes ?? 0);
  }

  /** The changes that have been derived, but that the storage may not show yet. */
  get syncingChanges(): readonly RecordChange[] {
    return this.#syncing?.changes() ?? [];
  }

  /** Bytes written to the storage since startup. */
  get writtenBytes(): number {
    return this.#writtenBytes;
  }

  /**
   * Queues a mutation for an upcoming batch. Calls `done` exactly once, immediately if the mutation
   * is rejected.
   */
  enqueue(pending: PendingMutation, priority: Mutation['priority']): void {
    assertPending(pending);
    if (this.#failed !== undefined) pending.done({ kind: 'failed', error: this.#failed });
    else if (!this.#queue.push(pending, priority)) pending.done({ kind: 'overloaded' });
    else this.#wake();
  }

  /** Persists the clock ceiling in the next batch. @throws KvError KV_STORE_FAILED */
  async reserve(ceilingMs: number): Promise<void> {
    if (this.#failed !== undefined) throw this.#failed;
    const ceiling = { ms: ceilingMs, durable: Promise.withResolvers<void>() };
    this.#ceilings.push(ceiling);
    this.#wake();
    await ceiling.durable.promise;
  }

  /** Resolves when no mutation is queued or in flight. */
  async drained(): Promise<void> {
    if (this.#isBusy()) await (this.#idle ??= Promise.withResolvers<void>()).promise;
  }

  /**
   * Calls `run` between batches: immediately, or after the in-flight batch is durable and before
   * the next is built. At that point the disk holds exactly the changes derived so far. If the
   * store has failed, `run` receives the error instead.
   */
  atRest(run: (failed: KvError | undefined) => void): void {
    if (this.#failed !== undefined || this.#syncing === undefined) run(this.#failed);
    else this.#atRest.push(run);
  }

  /**
   * Defers, so that mutations queued together share a batch, and so that building it does not keep
   * the same writes from reaching the other replicas.
   */
  #wake(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    const { clock } = this.#parts;
    if (clock.afterSends === undefined) queueMicrotask(this.#woken);
    else clock.afterSends(this.#woken);
  }

  readonly #woken = (): void => {
    this.#scheduled = false;
    try {
      this.#advance();
    } catch (error) {
      // A rejection ends a real process as a throw does, and the simulator can report it too.
      void Promise.reject(asError(error));
    }
  };

  #advance(): void {
    if (this.#failed !== undefined || this.#reading) return;
    for (let unread = this.#gather(); unread.length > 0; unread = this.#gather()) {
      const reading = this.#read(unread);
      if (reading !== undefined) {
        this.#resumeAfter(reading);
        return;
      }
      this.#gathering.decide();
    }
    this.#commit();
  }

  #commit(): void {
    this.#gathering.decide();
    if (this.#syncing === undefined) this.#write();
    if (!this.#isBusy()) this.#idle?.resolve();
  }

  #isBusy(): boolean {
    const gathered = this.#gathering.mutations + this.#ceilings.length;
    return this.#syncing !== undefined || this.#queue.size + gathered > 0;
  }

  /** Moves mutations from the queue into the batch, and returns the keys that must be read. */
  #gather(): readonly Slot[] {
    const batch = this.#gathering;
    const maxBytes = this.#parts.storage.logUpkeep().batchBytes();
    while (batch.unread < READ_KEYS && batch.heldBytes < HELD_BYTES) {
      if (this.#isShort && batch.mutations > 0) break;
      const next = this.#queue.next(batch, maxBytes);
      if (next === undefined) break;
      if (!this.#rejectIfExpired(next.pending)) batch.add(next, this.#syncing);
    }
    return batch.takeUnread();
  }

  #rejectIfExpired({ deadlineMs, done }: PendingMutation): boolean {
    if (deadlineMs === undefined || this.#parts.clock.monotonicMs() <= deadlineMs) return false;
    const message = 'the write timed out waiting for the disk and was not applied';
    done({ kind: 'failed', error: new KvError('KV_WRITE_TIMEOUT', message) });
    return true;
  }

  /** Reads the records of the slots from `first` on. Returns a promise if it must wait for the disk. */
  #read(slots: readonly Slot[], first = 0): Promise<void> | undefined {
    const batch = this.#gathering;
    const waiting: Promise<void>[] = [];
    let next = first;
    while (next < slots.length && waiting.length < DISK_READS) {
      const slot = slots[next++]!;
      const copy = readSlot(this.#parts.storage, slot);
      if (!(copy instanceof Promise)) batch.fill(slot, copy);
      else waiting.push(copy.catch(unreadable).then((later) => batch.fill(slot, later)));
    }
    if (waiting.length === 0) return undefined;
    return Promise.all(waiting).then(() => this.#read(slots, next));
  }

  #resumeAfter(reading: Promise<void>): void {
    const batch = this.#gathering;
    this.#reading = true;
    void reading.then(
      () => {
        this.#reading = false;
        if (this.#failed !== undefined) return;
        // Commit before gathering more, or these mutations would wait for the reads of every later one.
        this.#commit();
        this.#advance();
      },
      (error: unknown) => {
        this.#reading = false;
        if (this.#failed !== undefined) return;
        this.#gathering = this.#newBatch();
        batch.abandon(expected(error));
        this.#advance();
      },
    );
  }

  #write(): void {
    const batch = this.#gathering;
    if (batch.mutations + this.#ceilings.length === 0) return;
    const operations = this.#operationsOf(batch);
    const ceilings = this.#ceilings;
    const highest = ceilings.at(-1);
    if (highest !== undefined)
      operations.push({ type: 'put', key: CEILING_KEY, value: sealU48(CEILING_KEY, highest.ms) });
    this.#gathering = this.#newBatch();
    this.#ceilings = [];
    if (operations.length === 0) {
      batch.acknowledge();
      this.#wake();
      return;
    }
    this.#syncing = batch;
    const { buggify, clock, rules } = this.#parts;
    for (const { dataKey } of batch.changes()) rules.cache?.invalidate(dataKey);
    const sync = (): void => {
      this.#sync(operations, ceilings);
    };
    if (buggify('store.delayed-flush')) clock.after(DELAYED_FLUSH_MS, sync);
    else sync();
  }

  #operationsOf(batch: WriteBatch): BatchOperation[] {
    const { derivations, markers } = this.#parts;
    const changes = batch.changes();
    const operations = batch.operations();
    const sequence = markers.last + 1;
    if (changes.length > 0)
      for (const one of derivations)
        for (const derived of one.derive(changes, sequence)) {
          assertNoRecord(derived);
          operations.push(derived);
        }
    // Piggybacked operations alone do not trigger a write, unless a caller requested a batch.
    const isWritten = operations.length + this.#ceilings.length > 0 || batch.isWanted;
    if (isWritten)
      for (const one of derivations) operations.push(...(one.extraOperations?.(sequence) ?? []));
    for (const change of changes) assertChange(change);
    return operations;
  }

  #sync(operations: BatchOperation[], ceilings: readonly PendingCeiling[]): void {
    const { storage, markers, clock } = this.#parts;
    assert(markers.last === this.#sequence, 'a batch is written after the previous one is durable');
    const sizeBytes = sizeOf(operations);
    operations.push(...markers.stamp());
    const sequence = markers.last;
    const startMs = clock.monotonicMs();
    const churnBytes = this.#syncing?.churnBytes() ?? 0;
    void storage
      .write(operations, { sync: true, churnBytes, upkeepShare: this.#syncing?.upkeepShare ?? 0 })
      .then(
        () => {
          this.#sequence = sequence;
          this.#writtenBytes += sizeBytes;
          this.#measure(sizeBytes, clock.monotonicMs() - startMs);
          this.#finishBatch(ceilings);
        },
        (error: unknown) => {
          this.#fail(error, ceilings);
        },
      );
  }

  #finishBatch(ceilings: readonly PendingCeiling[]): void {
    const batch = this.#syncing;
    this.#syncing = undefined;
    this.#parts.rules.cache?.written(batch?.changes() ?? []);
    for (const ceiling of ceilings) ceiling.durable.resolve();
    for (const run of this.#atRest.splice(0)) run(undefined);
    // Start the next batch before acknowledging this one, so that the disk works while replies are
    // built.
    this.#advance();
    batch?.acknowledge();
    if (!this.#isBusy()) this.#idle?.resolve();
  }

  #measure(sizeBytes: number, syncMs: number): void {
    const { metrics, meter } = this.#parts;
    meter.synced(syncMs, sizeBytes);
    metrics.batches.inc();
    metrics.batchBytes.observe(sizeBytes);
    metrics.mutations.observe(this.#syncing?.mutations ?? 0);
    metrics.syncSeconds.observe(syncMs / 1000);
  }

  #fail(cause: unknown, ceilings: readonly PendingCeiling[]): void {
    // LevelDB stops when a compaction hits a damaged table, and would stop again after a restart.
    const remedy =
      cause instanceof StoreDamage
        ? 'it is damaged; check the disk, then replace the node, or start it with --accept-loss'
        : 'writes fail until the node restarts';
    const text = `the store could not write and sync a batch: ${remedy}`;
    const error = new KvError('KV_STORE_FAILED', text, { cause });
    const unknown = new KvError('KV_STORE_FAILED', text, { cause, outcome: 'unknown' });
    this.#failed = error;
    this.#parts.onFailed(error);
    this.#syncing?.fail(unknown);
    this.#syncing = undefined;
    this.#gathering.fail(error);
    for (const run of this.#atRest.splice(0)) run(error);
    for (const pending of this.#queue.drain()) pending.done({ kind: 'failed', error });
    for (const ceiling of [...ceilings, ...this.#ceilings]) ceiling.durable.reject(error);
    this.#ceilings = [];
    this.#gathering = this.#newBatch();
    this.#idle?.resolve();
  }

  #newBatch(): WriteBatch {
    this.#queue.beginBatch();
    this.#isShort = this.#parts.buggify('store.short-batch');
    return new WriteBatch(this.#parts.rules);
  }
}

/** Reads the head of a record, or the full value where it is needed. */
function readSlot(storage: RecordStorage, slot: Slot): Eventually<ValueHead | undefined> {
  const { dataKey, needsValue } = slot;
  if (!needsValue) return storage.getHead(dataKey, true);
  return whenReady(storage.get(dataKey), (bytes) => bytes && { length: bytes.length, bytes });
}

/** Bytes of keys and values. */
export function sizeOf(operations: readonly BatchOperation[]): number {
  let sizeBytes = 0;
  for (const operation of operations)
    sizeBytes += operation.key.length + (operation.type === 'put' ? operation.value.length : 0);
  return sizeBytes;
}
