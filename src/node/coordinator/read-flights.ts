import { KvError } from '../../core/errors.js';
import type { KeyHeat } from '../../core/hot/key-heat.js';
import { LIMITS } from '../../core/limits.js';
import type { RecordDigest } from '../../core/messages.js';
import { decodeVerifiedRecord, digestOf } from '../../core/version/record-codec.js';
import type { StoredRecord } from '../../core/version/record.js';
import { Flights, type Finish } from '../../env/flights.js';
import { assert } from '../../stdx/assert.js';
import { LruCache } from '../../stdx/lru-cache.js';
import type { OperationContext } from '../routing/operation-context.js';
import type { Route } from '../routing/route.js';
import { flightName, FlightWaiter, stopping } from './flight-waiter.js';
import { ReadOperation, type ReadResult, type ReadTask } from './read.js';
import { sameDigest } from './record-digest.js';

/** The last record of a hot key that this node does not store. */
interface KeptRecord {
  readonly digest: RecordDigest;
  /** Set if two flights in a row found it, so that the next one will probably find it too. */
  readonly record: StoredRecord | undefined;
}

interface ReadFlight {
  readonly name: string;
  readonly waiters: readonly Reader[];
  readonly finish: Finish<Reader>;
}

class Reader extends FlightWaiter<ReadResult, ReadTask> {
  /** Set once its flight has started. */
  operation: ReadOperation | undefined;

  onTimer(): void {
    const message = 'read timeout: it waited for an earlier read of this hot key';
    this.end(this.operation?.explain(true) ?? new KvError('KV_READ_TIMEOUT', message));
  }
}

/**
 * Answers the reads of a hot key with shared flights. A flight is an ordinary read that starts
 * after all its waiters arrived, so it meets the level for each of them.
 *
 * A node that is no replica keeps the key's last record, and then requests only digests. That
 * record never counts as a reply: it supplies the value once the replicas have agreed on its digest.
 */
export class ReadFlights {
  readonly #context: OperationContext;
  readonly #flights: Flights<Reader>;
  readonly #kept = new LruCache<string, KeptRecord>({
    maxEntries: LIMITS.keptHotRecords,
    maxBytes: LIMITS.keptHotBytes,
    sizeOf: ({ record }) => record?.encoded.length ?? 0,
  });
  #turns = 0;

  constructor(context: OperationContext) {
    this.#context = context;
    this.#flights = new Flights({
      clock: context.clock,
      start: (waiters, finish) => {
        this.#start({ name: flightName(waiters[0]!.task.parameters), waiters, finish });
      },
      abandon: (reader) => {
        reader.end(stopping());
      },
    });
  }

  join(task: ReadTask): void {
    this.#flights.join(flightName(task.parameters), new Reader(this.#context.timers, task));
  }

  /**
   * Whether clients should spread the key's reads over more nodes. A node that is no replica has a
   * lower threshold, because it sees only its share of reads that are already spread.
   */
  needsSpreading({ readsPerSecond }: KeyHeat, route: Route): boolean {
    if (readsPerSecond >= LIMITS.spreadFromPerSecond) return true;
    return readsPerSecond >= LIMITS.spreadUntilPerSecond && !this.#isReplica(route);
  }

  close(): void {
    this.#flights.close();
  }

  #start(flight: ReadFlight): void {
    const { metrics } = this.#context;
    metrics.readFlights.inc();
    metrics.sharedReads.inc(flight.waiters.length - 1);
    const wantsRecord = flight.waiters.some(({ task }) => task.parameters.wantsRecord);
    const kept = wantsRecord ? this.#kept.get(flight.name) : undefined;
    if (kept?.record !== undefined) this.#confirmKept(flight, kept.record);
    else this.#read(flight, wantsRecord, (result) => this.#keepRecord(flight.name, result));
  }

  /** Reads only digests, and reads again in full if they show another record. */
  #confirmKept(flight: ReadFlight, record: StoredRecord): void {
    this.#read(flight, false, (result) => {
      if (sameDigest(result.digest, digestOf(record))) {
        this.#context.metrics.keptRecordReads.inc();
        return { ...result, record };
      }
      this.#kept.delete(flight.name);
      if (!result.found || result.record !== undefined) return result;
      this.#read(flight, true, (full) => this.#keepRecord(flight.name, full));
      return undefined;
    });
  }

  /** `complete` returns the flight's result, or undefined if it has started another read. */
  #read(
    { waiters, finish }: ReadFlight,
    wantsRecord: boolean,
    complete: (result: ReadResult) => ReadResult | undefined,
  ): void {
    const { parameters, token } = waiters[0]!.task;
    const operation = new ReadOperation(this.#context, {
      parameters: { ...parameters, wantsRecord },
      token,
      turn: this.#turns++,
      deadlineMs: waiters.reduce((ms, { task }) => Math.max(ms, task.deadlineMs), -Infinity),
      trace: undefined,
      done: (read) => {
        const result = read instanceof KvError ? read : complete(read);
        if (result === undefined) return;
        finish();
        for (const reader of waiters) reader.end(result);
      },
    });
    for (const reader of waiters) reader.operation = operation;
    operation.start();
  }

  /**
   * Remembers the record of an `lww` key that this node does not store, and returns `result`. Level
   * `all` keeps nothing, because it must check a value on disk.
   */
  #keepRecord(name: string, result: ReadResult): ReadResult {
    const { record, route } = result;
    if (record === undefined || route.namespace.mode !== 'lww') return result;
    if (route.requirement.level === 'all' || this.#isReplica(route)) return result;
    const digest = digestOf(record);
    const isStable = sameDigest(this.#kept.get(name)?.digest, digest);
    this.#kept.set(name, { digest, record: isStable ? copyOf(record) : undefined });
    return result;
  }

  #isReplica({ plan }: Route): boolean {
    return plan.replicas.some(({ nodeId }) => nodeId === this.#context.router.ownId);
  }
}

/** A received record is a view of a peer's message, and would keep all of that in memory. */
function copyOf({ encoded }: StoredRecord): StoredRecord {
  const copy = decodeVerifiedRecord(new Uint8Array(encoded));
  assert(typeof copy !== 'string', 'the record was decoded before');
  return copy;
}
