import type { KvError } from '../../../src/core/errors.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { decodeRecord, encodeRecord } from '../../../src/core/version/record-codec.js';
import type { StoredRecord } from '../../../src/core/version/record.js';
import type { NodeEnv } from '../../../src/env/env.js';
import type { RecordDisk, RecordStorage } from '../../../src/env/storage.js';
import { eachTurn } from '../../../src/host/turn.js';
import { LatencyMeter } from '../../../src/measures/latency-meter.js';
import { SMALL_CACHE } from './store-env.js';
import { followedLog } from '../../../src/sim/log-view.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import type { DiskStep } from '../../../src/sim/memory-storage.js';
import { LogRecorder, MetricsRecorder } from '../../../src/sim/recorders.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { LogDisk } from '../../../src/store/log/log-disk.js';
import { GAP_KEY } from '../../../src/store/log/own-keys.js';
import type {
  ApplyOutcome,
  Mutation,
  ReadOutcome,
  SystemWrite,
} from '../../../src/store/mutation.js';
import type { Derivation } from '../../../src/store/record-change.js';
import { STORE_OPTIONS } from '../../../src/store/store-options.js';
import type { StoreParts } from '../../../src/store/opened-shard.js';
import { Store } from '../../../src/store/store.js';
import { sealU48 } from '../../../src/store/system-keys.js';
import { UnlikelyBranches } from '../unlikely-branches.js';

/** Resolves when all microtasks have run. */
export function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** Blocks disk operations and releases them one by one. */
export class Gate {
  readonly steps: DiskStep[] = [];
  /** Fails every read while it is set. */
  readError: KvError | undefined;
  readonly #shut = new Set<DiskStep>();
  readonly #waiting: { readonly step: DiskStep; readonly open: () => void }[] = [];

  readonly hold = (step: DiskStep): Promise<void> | undefined => {
    this.steps.push(step);
    if (step === 'read' && this.readError !== undefined) return Promise.reject(this.readError);
    if (!this.#shut.has(step)) return undefined;
    return new Promise((open) => this.#waiting.push({ step, open }));
  };

  shut(...steps: DiskStep[]): void {
    for (const step of steps) this.#shut.add(step);
  }

  /** Releases all waiting steps and stops blocking. */
  async open(): Promise<void> {
    this.#shut.clear();
    while (this.#waiting.length > 0) await this.release();
  }

  /** Releases the oldest waiting step, or the one at `index`. */
  async release(index = 0): Promise<void> {
    const [next] = this.#waiting.splice(index, 1);
    next?.open();
    await turn();
  }

  get waiting(): number {
    return this.#waiting.length;
  }
}

export interface Shape {
  readonly key?: string;
  readonly ms: number;
  readonly writer?: number;
  readonly value?: string | Uint8Array;
  readonly tombstone?: boolean;
  readonly expiresAtMs?: number | undefined;
  readonly repair?: boolean;
  readonly priority?: Mutation['priority'];
  readonly deadlineMs?: number;
}

/** Namespace, token and bytes of a test's key. */
export const coordinates = (
  name: string,
): { namespace: number; token: number; key: Uint8Array } => {
  const key = utf8Encode(name);
  return { namespace: 1, token: tokenOf(key), key };
};

/** The data key of a test's key. */
export function dataKeyOf(name = 'k'): Uint8Array {
  return encodeDataKey(coordinates(name));
}

/** Builds a complete mutation from the fields that a test sets. */
export function mutation(shape: Shape): Mutation {
  const { key = 'k', ms, writer = 1, repair = false, priority = 'live', deadlineMs } = shape;
  const { tombstone = false, expiresAtMs } = shape;
  const text = tombstone ? '' : (shape.value ?? `v${ms}`);
  const value = typeof text === 'string' ? utf8Encode(text) : text;
  const version = { ms, logical: 0, writerHi: 0, writerLo: writer };
  const record = encodeRecord(dataKeyOf(key), { version, tombstone, expiresAtMs, value });
  return { ...coordinates(key), record, repair, priority, deadlineMs };
}

/** The record that a mutation carries. */
export function copyOf(shape: Shape): StoredRecord {
  const record = decodeRecord(dataKeyOf(shape.key), mutation(shape).record);
  assert(typeof record === 'object', 'the record was just encoded');
  return record;
}

/** The record log and index of a node, on a memory disk that can then inspect and damage them. */
export function memoryRecords(
  env: Pick<NodeEnv, 'clock' | 'random' | 'log'> & { readonly disk: MemoryDisk },
): RecordDisk {
  return followedLog(env.disk, new LogDisk(env, SMALL_CACHE));
}

/** A store on an in-memory disk, with its dependencies. */
export class StoreUnderTest {
  gate = new Gate();
  readonly scheduler = new Scheduler(eachTurn);
  readonly clock = new SimProcess('store', this.scheduler);
  readonly failures: KvError[] = [];
  readonly metrics = new MetricsRecorder();
  readonly log = new LogRecorder();
  /** Controls the store's buggify points. */
  readonly unlikely = new UnlikelyBranches();
  readonly derivations: Derivation[] = [];
  openDerivations: NonNullable<StoreParts['derivations']> = async () => this.derivations;
  disk = new MemoryDisk({ hold: this.gate.hold });
  /** The records on `disk`. A test may replace them, for example to write format 1. */
  records = memoryRecords;
  store!: Store;
  recordCacheBytes = 0;
  #seed = 1;

  static async open(): Promise<StoreUnderTest> {
    const under = new StoreUnderTest();
    await under.reopen();
    return under;
  }

  /** Opens the store on the current disk contents. */
  async reopen(): Promise<Store> {
    const { clock, disk, metrics } = this;
    const { buggify } = this.unlikely;
    const [random, log] = [new SeededRandom(this.#seed++), this.log.logger('store')];
    const records = this.records({ clock, disk, random, log });
    const env = { clock, disk, records, metrics, buggify, random, log };
    const readiness = { fail: (error: KvError) => void this.failures.push(error) };
    this.store = await Store.open({
      env: { ...env, meter: new LatencyMeter(clock) },
      readiness,
      derivations: this.openDerivations,
      cacheBytes: this.recordCacheBytes,
    });
    return this.store;
  }

  /** Opens the records without a store, to change them behind its back. */
  async openRecords(): Promise<RecordStorage> {
    const { clock, disk } = this;
    const [random, log] = [new SeededRandom(this.#seed++), this.log.logger('store')];
    return await this.records({ clock, disk, random, log }).open(STORE_OPTIONS);
  }

  async crash(underWay: 'lost' | 'kept' = 'lost'): Promise<Store> {
    this.disk.crash(underWay);
    // A start syncs too. The operations of the crashed store never settle.
    await this.gate.open();
    return await this.reopen();
  }

  /** Restarts from a checkpoint, so that the next start restores no damaged key from the record log. */
  async checkpoint(): Promise<void> {
    await this.crash('kept');
  }

  /**
   * Records a gap in the log, so that the index cannot be rebuilt. The store then lives with an
   * unreadable index block, instead of stopping for a rebuild.
   */
  async ruleOutRebuild(): Promise<void> {
    const gap = { type: 'put', key: GAP_KEY, value: sealU48(GAP_KEY, 2 ** 32) } as const;
    await this.writeSystem({ operations: [gap], priority: 'live' });
  }

  apply(shape: Shape): Promise<ApplyOutcome> {
    return new Promise((resolve) => this.store.apply(mutation(shape), resolve));
  }

  /** Replaces a key's record with `by`, or removes it. */
  swap(
    expected: Shape | 'any' | 'corrupt',
    by: Shape | undefined,
    key = 'k',
  ): Promise<ApplyOutcome> {
    const change = {
      ...coordinates(key),
      expected: typeof expected === 'string' ? expected : copyOf({ key, ...expected }),
      by: by === undefined ? undefined : mutation({ key, ...by }).record,
    };
    return new Promise((resolve) => {
      this.store.swap(change, resolve);
    });
  }

  writeSystem(write: SystemWrite): Promise<ApplyOutcome> {
    return new Promise((resolve) => {
      this.store.writeSystem(write, resolve);
    });
  }

  /**
   * Fills the background queue with three writes: one blocked in its sync, one batched and one
   * queued.
   */
  async fillBackground(): Promise<readonly Promise<ApplyOutcome>[]> {
    const value = new Uint8Array(STORE_LIMITS.writerBackgroundQueueBytes + 1);
    const large: Promise<ApplyOutcome>[] = [];
    this.gate.shut('sync');
    for (const key of ['a', 'b', 'c']) {
      large.push(this.apply({ key, ms: 99, value, priority: 'background' }));
      await turn();
    }
    return large;
  }

  read(key = 'k'): Promise<ReadOutcome> {
    return new Promise((resolve) => this.store.read(coordinates(key), resolve));
  }

  /** The value of a key as text, or the kind of outcome when it is not found. */
  async textOf(key = 'k'): Promise<string> {
    const outcome = await this.read(key);
    return outcome.kind === 'found' ? utf8Decode(outcome.record.value) : `(${outcome.kind})`;
  }
}
