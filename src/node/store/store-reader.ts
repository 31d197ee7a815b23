import { KvError } from '../../core/errors.js';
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
  /** The head is enough, and may be all that `done` is given. */
  readonly headOnly?: false | undefined;
}

/** A question for the head of a copy: its value is not read, so that it may be rotten is not seen. */
interface PendingHead extends Omit<PendingRead, 'done' | 'headOnly'> {
  readonly headOnly: true;
  readonly done: (outcome: ReadOutcome<RecordHead>) => void;
}

type Pending = PendingRead | PendingHead;

/** Below this many keys a batch is not split over threads: the call costs more than it saves. */
const KEYS_WORTH_A_CALL = 32;

/**
 * Answers reads from the storage, gathered into few calls: all that are asked for in one turn, and while all calls are under
 * way, all that wait. The storage shows a batch only when it is synced, so a read never sees what a crash could take back.
 */
export class StoreReader {
  readonly #parts: ReaderParts;
  readonly #queue = new FifoQueue<Pending>();
  #underWay = 0;
  #scheduled = false;

  constructor(parts: ReaderParts) {
    this.#parts = parts;
  }

  /** Answers once; at once when too many wait. */
  enqueue(pending: Pending): void {
    if (this.#queue.size >= STORE_LIMITS.readQueueKeys) {
      pending.done({ kind: 'overloaded' });
      return;
    }
    this.#queue.push(pending);
    if (this.#scheduled || this.#underWay >= STORE_LIMITS.readBatches) return;
    this.#scheduled = true;
    queueMicrotask(() => {
      this.#scheduled = false;
      this.#advance();
    });
  }

  #advance(): void {
    while (this.#queue.size > 0 && this.#underWay < STORE_LIMITS.readBatches) {
      const free = STORE_LIMITS.readBatches - this.#underWay;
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
    const { storage } = this.#parts;
    if (values.length > 0)
      this.#answer(values, readMany(storage, keysOf(values)), (dataKey, copy) =>
        this.#outcome(dataKey, copy === 'unreadable' ? 'corrupt' : decodeRecord(dataKey, copy)),
      );
    if (heads.length > 0)
      this.#answer(heads, readHeads(storage, keysOf(heads), false), (dataKey, copy) =>
        this.#outcome(dataKey, copy === 'unreadable' ? 'corrupt' : decodeHead(dataKey, copy)),
      );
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
    void copies.then((found) => {
      this.#underWay -= 1;
      this.#advance();
      for (const [index, { dataKey, done }] of reads.entries()) {
        const copy = found[index];
        done(copy === undefined ? { kind: 'missing' } : outcomeOf(dataKey, copy));
      }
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
    // Whether a tombstone of that age has gone already must make no difference to anybody.
    if (record.tombstone && record.version.ms <= rules.watermarkMsOf(dataKey))
      return { kind: 'missing' };
    return { kind: 'found', record };
  }
}

function keysOf(reads: readonly Pick<Pending, 'dataKey'>[]): readonly Uint8Array[] {
  return reads.map(({ dataKey }) => dataKey);
}

function late(): Extract<ReadOutcome, { readonly kind: 'failed' }> {
  const message = 'The read waited for the disk beyond its deadline.';
  return { kind: 'failed', error: new KvError('KV_READ_TIMEOUT', message) };
}
