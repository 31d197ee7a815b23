import { expected, KvError } from '../core/errors.js';
import { STORE_LIMITS } from '../core/store-limits.js';
import { decodeRecord } from '../core/version/record-codec.js';
import type { RecordHead } from '../core/version/record.js';
import type { Clock } from '../env/clock.js';
import type { RecordStorage, ValueHead } from '../env/storage.js';
import type { LatencyMeter } from '../measures/latency-meter.js';
import { FifoQueue } from '../stdx/fifo-queue.js';
import type { ReadOutcome } from './mutation.js';
import { decodeHead, unreadable, type Raw } from './read-many.js';
import { newerFormat } from './store-refusals.js';
import type { BatchRules } from './write-batch.js';

export interface ReaderParts {
  readonly storage: RecordStorage;
  readonly clock: Clock;
  readonly meter: LatencyMeter;
  readonly rules: BatchRules;
}

interface PendingRead {
  readonly dataKey: Uint8Array;
  readonly deadlineMs: number | undefined;
  /** Such a read does not fill the cache either, or a repair would fill it with cold values. */
  readonly skipsCache?: boolean | undefined;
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

type PendingQuery = PendingRead | PendingHead;

/**
 * Serves each read on its own: at once from memory, or else when the disk answers, so that no read
 * waits for a slower one. The storage exposes a write only after it is synced, so a read never sees
 * data that a crash could undo.
 */
export class StoreReader {
  readonly #parts: ReaderParts;
  readonly #meter: LatencyMeter;
  readonly #queue = new FifoQueue<PendingQuery>();
  /** How many more reads may wait for the disk before the next ones queue. */
  #freeReads: number;

  constructor(parts: ReaderParts, diskReads: number = STORE_LIMITS.diskReads) {
    this.#parts = parts;
    this.#meter = parts.meter;
    this.#freeReads = diskReads;
  }

  /** Calls `done` exactly once, possibly before it returns. */
  read(pending: PendingQuery): void {
    if (pending.skipsCache !== true && this.#serveFromCache(pending)) this.#meter.add('hits');
    else if (this.#freeReads > 0) this.#start(pending);
    else if (this.#queue.size < STORE_LIMITS.readQueueKeys) this.#queue.push(pending);
    else pending.done({ kind: 'overloaded' });
  }

  #serveFromCache(pending: PendingQuery): boolean {
    const { cache } = this.#parts.rules;
    const { dataKey } = pending;
    if (pending.headOnly === true) {
      const head = cache?.head(dataKey);
      if (head !== undefined) pending.done(this.#outcomeOf(dataKey, head));
      return head !== undefined;
    }
    const record = cache?.record(dataKey);
    if (record !== undefined) pending.done(this.#outcomeOf(dataKey, record));
    return record !== undefined;
  }

  #start(pending: PendingQuery): void {
    const { storage, rules, clock } = this.#parts;
    const startMs = clock.monotonicMs();
    const batches = rules.cache?.batches ?? 0;
    if (pending.headOnly === true) {
      const head = this.#timed(storage.getHead(pending.dataKey), startMs);
      if (!(head instanceof Promise)) this.#serveHead(pending, head, batches);
      else this.#wait(pending, head, (later) => this.#serveHead(pending, later, batches));
    } else {
      const value = this.#timed(storage.get(pending.dataKey), startMs);
      if (!(value instanceof Promise)) this.#serveRecord(pending, value, batches);
      else this.#wait(pending, value, (later) => this.#serveRecord(pending, later, batches));
    }
  }

  /** Counts a read that held the thread. `#wait` counts those that go on in the pool. */
  #timed<T>(read: T, startMs: number): T {
    if (!(read instanceof Promise)) this.#meter.missed(startMs, true);
    return read;
  }

  #wait<T>(
    { done }: PendingQuery,
    reading: Promise<T>,
    respond: (copy: T | 'unreadable') => void,
  ): void {
    this.#freeReads -= 1;
    const startMs = this.#parts.clock.monotonicMs();
    void reading.catch(unreadable).then(
      (copy) => {
        this.#meter.missed(startMs, false);
        this.#startQueued();
        respond(copy);
      },
      (error: unknown) => {
        this.#startQueued();
        done({ kind: 'failed', error: expected(error) });
      },
    );
  }

  /** Hands the place of a finished read to the queue. */
  #startQueued(): void {
    this.#freeReads += 1;
    while (this.#freeReads > 0) {
      const pending = this.#queue.shift();
      if (pending === undefined) return;
      if (this.#parts.clock.monotonicMs() > (pending.deadlineMs ?? Infinity))
        pending.done(lateOutcome());
      else this.#start(pending);
    }
  }

  #serveRecord(
    { dataKey, skipsCache, done }: PendingRead,
    copy: Raw<Uint8Array>,
    batches: number,
  ): void {
    const record = copy === 'unreadable' ? 'corrupt' : copy && decodeRecord(dataKey, copy);
    if (typeof record === 'object' && skipsCache !== true)
      this.#parts.rules.cache?.offerRecord(dataKey, record, batches);
    done(this.#outcomeOf(dataKey, record));
  }

  #serveHead({ dataKey, done }: PendingHead, copy: Raw<ValueHead>, batches: number): void {
    const head = copy === 'unreadable' ? 'corrupt' : copy && decodeHead(dataKey, copy);
    if (typeof head === 'object') this.#parts.rules.cache?.offerHead(dataKey, head, batches);
    done(this.#outcomeOf(dataKey, head));
  }

  #outcomeOf<R extends RecordHead>(
    dataKey: Uint8Array,
    record: R | 'corrupt' | 'unknown-format' | undefined,
  ): ReadOutcome<R> {
    if (record === undefined) return { kind: 'missing' };
    if (record === 'unknown-format') return { kind: 'failed', error: newerFormat() };
    const { rules } = this.#parts;
    if (record === 'corrupt') {
      rules.onCorrupt(dataKey);
      return { kind: 'corrupt' };
    }
    // A record must read the same whether or not it has been purged.
    if (rules.isPurgeable(dataKey, record)) return { kind: 'missing' };
    return { kind: 'found', record };
  }
}

function lateOutcome(): Extract<ReadOutcome, { readonly kind: 'failed' }> {
  const message = 'the read timed out waiting for the disk';
  return { kind: 'failed', error: new KvError('KV_READ_TIMEOUT', message) };
}
