import { expected, KvError } from '../../core/errors.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import { decodeRecord } from '../../core/version/record-codec.js';
import type { RecordHead } from '../../core/version/record.js';
import type { Buggify } from '../../env/buggify.js';
import type { Clock } from '../../env/clock.js';
import type { Storage } from '../../env/storage.js';
import { FifoQueue } from '../../stdx/fifo-queue.js';
import type { ReadOutcome } from './mutation.js';
import { decodeHead, readHeads, readMany, type Raw } from './read-many.js';
import type { StoreMetrics } from './store-metrics.js';
import { newerFormat } from './store-refusals.js';
import type { BatchRules } from './write-batch.js';

export interface ReaderParts {
  readonly storage: Storage;
  readonly clock: Clock;
  readonly buggify: Buggify;
  readonly metrics: StoreMetrics;
  readonly rules: BatchRules;
}

interface PendingRead {
  readonly dataKey: Uint8Array;
  readonly deadlineMs: number | undefined;
  readonly done: (outcome: ReadOutcome) => void;
  /** Distinguishes a full read from a `PendingHead`. */
  readonly headOnly?: false | undefined;
}

/**
 * A request for a record's head. It does not read a large value, so it cannot detect corruption
 * there.
 */
interface PendingHead extends Omit<PendingRead, 'done' | 'headOnly'> {
  readonly headOnly: true;
  readonly done: (outcome: ReadOutcome<RecordHead>) => void;
}

type Pending = PendingRead | PendingHead;

/**
 * A batch with fewer keys is not split across threads, because the extra call costs more than it
 * saves.
 */
const KEYS_WORTH_A_CALL = 32;

/**
 * Serves reads in batches, using few storage calls. It groups the reads of one event-loop turn, and
 * those that queue up while all calls are busy. The storage exposes a write only after it is
 * synced, so a read never sees data that a crash could undo.
 */
export class StoreReader {
  readonly #parts: ReaderParts;
  readonly #queue = new FifoQueue<Pending>();
  readonly #batchesMax: number;
  #underWay = 0;
  #scheduled = false;

  constructor(parts: ReaderParts, batchesMax: number = STORE_LIMITS.readBatches) {
    this.#batchesMax = batchesMax;
    this.#parts = parts;
  }

  /** Queues a read. Calls `done` exactly once, immediately on a cache hit or a full queue. */
  enqueue(pending: Pending, skipsCache = false): void {
    if (!skipsCache && this.#answerFromCache(pending)) return;
    if (this.#queue.size >= STORE_LIMITS.readQueueKeys) {
      pending.done({ kind: 'overloaded' });
      return;
    }
    this.#queue.push(pending);
    if (this.#scheduled || this.#underWay >= this.#batchesMax) return;
    this.#scheduled = true;
    queueMicrotask(() => {
      this.#scheduled = false;
      this.#advance();
    });
  }

  #answerFromCache(pending: Pending): boolean {
    const { cache } = this.#parts.rules;
    const { dataKey } = pending;
    if (pending.headOnly === true) {
      const head = cache?.head(dataKey);
      if (head !== undefined) pending.done(this.#outcome(dataKey, head));
      return head !== undefined;
    }
    const record = cache?.record(dataKey);
    if (record !== undefined) pending.done(this.#outcome(dataKey, record));
    return record !== undefined;
  }

  #advance(): void {
    while (this.#queue.size > 0 && this.#underWay < this.#batchesMax) {
      const free = this.#batchesMax - this.#underWay;
      const even = Math.max(KEYS_WORTH_A_CALL, Math.ceil(this.#queue.size / free));
      const most = this.#parts.buggify('store.short-read') ? 1 : STORE_LIMITS.readBatchKeys;
      this.#read(this.#take(Math.min(even, most)));
    }
  }

  #take(count: number): Pending[] {
    const taken: Pending[] = [];
    const nowMs = this.#parts.clock.monotonicMs();
    while (taken.length < count) {
      const pending = this.#queue.shift();
      if (pending === undefined) break;
      if (pending.deadlineMs !== undefined && nowMs > pending.deadlineMs) pending.done(late());
      else taken.push(pending);
    }
    return taken;
  }

  #read(reads: readonly Pending[]): void {
    const values: PendingRead[] = [];
    const heads: PendingHead[] = [];
    for (const read of reads) {
      if (read.headOnly === true) heads.push(read);
      else values.push(read);
    }
    const { storage, rules } = this.#parts;
    const { cache } = rules;
    const batches = cache?.batches ?? 0;
    if (values.length > 0)
      this.#answer(values, readMany(storage, keysOf(values)), (dataKey, copy) => {
        const record = copy === 'unreadable' ? 'corrupt' : decodeRecord(dataKey, copy);
        if (typeof record === 'object') cache?.offerRecord(dataKey, record, batches);
        return this.#outcome(dataKey, record);
      });
    if (heads.length > 0)
      this.#answer(heads, readHeads(storage, keysOf(heads), false), (dataKey, copy) => {
        const head = copy === 'unreadable' ? 'corrupt' : decodeHead(dataKey, copy);
        if (typeof head === 'object') cache?.offerHead(dataKey, head, batches);
        return this.#outcome(dataKey, head);
      });
  }

  #answer<T, R extends RecordHead>(
    reads: readonly {
      readonly dataKey: Uint8Array;
      readonly done: (outcome: ReadOutcome<R>) => void;
    }[],
    copies: Promise<readonly Raw<T>[]>,
    outcomeOf: (dataKey: Uint8Array, copy: T | 'unreadable') => ReadOutcome<R>,
  ): void {
    this.#underWay += 1;
    const end = (found: readonly Raw<T>[] | KvError): void => {
      this.#underWay -= 1;
      this.#advance();
      for (const [index, { dataKey, done }] of reads.entries()) {
        if (found instanceof KvError) done({ kind: 'failed', error: found });
        else {
          const copy = found[index];
          done(copy === undefined ? { kind: 'missing' } : outcomeOf(dataKey, copy));
        }
      }
    };
    void copies.then(end, (error: unknown) => {
      end(expected(error));
    });
  }

  #outcome<R extends RecordHead>(
    dataKey: Uint8Array,
    record: R | 'corrupt' | 'unknown-format',
  ): ReadOutcome<R> {
    if (record === 'unknown-format') return { kind: 'failed', error: newerFormat() };
    const { rules } = this.#parts;
    if (record === 'corrupt') {
      rules.onCorrupt(dataKey);
      return { kind: 'corrupt' };
    }
    // A tombstone at or below the watermark must read the same whether or not it has been purged.
    if (record.tombstone && record.version.ms <= rules.watermarkMsOf(dataKey))
      return { kind: 'missing' };
    return { kind: 'found', record };
  }
}

function keysOf(reads: readonly Pick<Pending, 'dataKey'>[]): readonly Uint8Array[] {
  return reads.map(({ dataKey }) => dataKey);
}

function late(): Extract<ReadOutcome, { readonly kind: 'failed' }> {
  const message = 'the read timed out waiting for the disk';
  return { kind: 'failed', error: new KvError('KV_READ_TIMEOUT', message) };
}
