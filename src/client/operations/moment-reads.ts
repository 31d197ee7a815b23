import { expected, KvError } from '../../core/errors.js';
import { LAST_ATTEMPT_MS } from '../../core/retry/retry-schedule.js';
import { keyRefusal } from '../../core/size-refusals.js';
import {
  failedState,
  type KeyState,
  type LeaseRequest,
  type PartitionSnapshot,
  type SnapshotLease,
} from '../../core/snapshot.js';
import { TRANSACTION_KEYS_MAX } from '../../core/transaction.js';
import { assert } from '../../stdx/assert.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { Backoff } from '../../stdx/backoff.js';
import { fetchLease } from '../cluster/scan-failover.js';
import { getResult, type GetResult } from '../get-result.js';
import { snapshotRequest, type SnapshotQuery } from '../input/requests.js';
import type { ClientOptions, ReadOptions } from '../options.js';
import type { Dispatcher } from './dispatcher.js';
import { manyResults, type GivenKey } from './many-keys.js';
import { ReadGroup } from './read-group.js';
import { SharedSnapshots, type SharedSnapshot } from './shared-snapshots.js';

/** The bytes of the keys in one request, and the keys and concurrent requests of a read in parts. */
const KEY_BYTES = 4 * 1024 * 1024;
const PARTS = { keys: 2_000, atOnce: 4 };
/** How many snapshots a read opens, if a ring change or a restart ends them. */
const OPENINGS = 3;
const RING_WAIT_MS = 250;

/** A key's state, with the node that coordinated its read. */
type ReadState = KeyState & { readonly coordinator?: string; readonly tookMs?: number };

/** Each key's result or error. Undefined if the namespace is not serial, or its cluster has no snapshots yet. */
export type KeyResults = readonly (GetResult | KvError)[] | undefined;

/** Reads any number of keys of a serial namespace at one moment. */
export class MomentReads {
  readonly #dispatcher: Dispatcher;
  readonly #defaults: ClientOptions;
  readonly #shared = new SharedSnapshots();
  /** The open group of single reads, with the arguments that they share. */
  #gets:
    | (ReadOptions & { readonly token: string; readonly group: ReadGroup<KeyResults> })
    | undefined;

  constructor(dispatcher: Dispatcher, defaults: ClientOptions) {
    this.#dispatcher = dispatcher;
    this.#defaults = defaults;
  }

  namespaceOf(options: Pick<ReadOptions, 'namespace'>): string {
    return options.namespace ?? this.#defaults.namespace ?? 'default';
  }

  /** Opens, renews or closes a snapshot. @throws KvError */
  lease(request: LeaseRequest, options: ReadOptions): Promise<SnapshotLease> {
    const dispatcher = this.#dispatcher;
    return dispatcher.calls.run(() => fetchLease(dispatcher.pageSource(), request, options));
  }

  /** Opens a snapshot for one call. @throws KvError */
  share(options: ReadOptions): Promise<SharedSnapshot> {
    const source = this.#dispatcher.pageSource();
    return this.#shared.open(source, this.namespaceOf(options), options.timeoutMs);
  }

  /** Reads a key in an open snapshot. Reads that begin together share their requests. @throws KvError */
  async get(key: Uint8Array, options: ReadOptions, token: string): Promise<GetResult> {
    const { signal, timeoutMs } = options;
    const last = this.#gets;
    const fits = last?.token === token && last.signal === signal && last.timeoutMs === timeoutMs;
    const read = (keys: readonly Uint8Array[]): Promise<KeyResults> => {
      this.#gets = undefined;
      return this.readEach(keys, options, token);
    };
    const group = fits ? last.group : new ReadGroup(read);
    this.#gets = { token, signal, timeoutMs, group };
    const at = group.add(key);
    const { calls } = this.#dispatcher;
    // A client that closes waits for this call, although no request is sent yet.
    const result = (await calls.step(() => calls.run(() => group.result)))?.[at];
    assert(result !== undefined, 'a read with a token is served');
    if (result instanceof KvError) throw result;
    return result;
  }

  /** Reads for a transaction, which needs all the keys. Only a query with a turn must fit one request. @throws KvError */
  async readWhole(query: SnapshotQuery, options: ReadOptions): Promise<PartitionSnapshot> {
    const { keys, turn } = query;
    const read =
      turn !== undefined || fitsRequest(keys)
        ? await this.#send(query, options).catch(expected)
        : undefined;
    if (read !== undefined && !(read instanceof KvError)) return read;
    if (read !== undefined && (read.code !== 'KV_VALUE_TOO_LARGE' || turn !== undefined))
      throw read;
    const entries = await this.#readInSnapshot(keys, options);
    for (const { error } of entries) if (error !== undefined) throw error;
    return { entries, nowMs: this.#defaults.clock.wallMs(), defaultTtlMs: undefined };
  }

  async #send(
    query: SnapshotQuery,
    options: ReadOptions,
  ): Promise<PartitionSnapshot & Pick<GetResult, 'coordinator' | 'tookMs'>> {
    const request = snapshotRequest(query, options, this.#defaults);
    const result = await this.#dispatcher.calls.step(() => this.#dispatcher.run(request, options));
    if (result.kind !== 'read' || result.snapshot === undefined)
      throw new KvError('KV_INTERNAL', 'the response to a snapshot request has no snapshot');
    return { coordinator: result.coordinator, tookMs: result.tookMs, ...result.snapshot };
  }

  /**
   * Serves `getMany`. Returns undefined if the namespace is in another mode, or its cluster has no snapshots yet.
   * @throws KvManyError
   */
  async getMany(
    given: readonly GivenKey[],
    options: ReadOptions,
    token?: string,
  ): Promise<readonly GetResult[] | undefined> {
    const keys = given.map(({ bytes }) => bytes);
    const results = await this.readEach(keys, options, token);
    return results && manyResults(given, results);
  }

  /** Like `getMany`, but returns the errors. */
  async readEach(
    given: readonly Uint8Array[],
    options: ReadOptions,
    token?: string,
  ): Promise<KeyResults> {
    const { pin, calls } = this.#dispatcher;
    const refusals = given.map((bytes) => keyRefusal(bytes));
    const keys = given.filter((_, at) => refusals[at] === undefined);
    const read = async (): Promise<readonly ReadState[] | undefined> => {
      if (token === undefined && !(await this.#mayBeSerial(options))) return undefined;
      const states = await this.#read(keys, options, token);
      if (states.some(({ found }) => !found) && !calls.isClosed) await pin.confirmAbsence();
      return states;
    };
    const states = await read().catch(expected);
    if (states === undefined || (token === undefined && isUnserved(states))) return undefined;
    let next = 0;
    return given.map((bytes, at) => {
      const state = refusals[at] ?? (states instanceof KvError ? states : states[next++]!);
      if (state instanceof KvError) return state;
      const { coordinator = '', tookMs = 0, error } = state;
      return (
        error ?? getResult(bytes, { kind: 'read', ...state, coordinator, tookMs, trace: undefined })
      );
    });
  }

  /** Returns the keys' states in an open snapshot, or else at a moment of the call. A key may fail alone. @throws KvError */
  async #read(
    keys: readonly Uint8Array[],
    options: ReadOptions,
    token?: string,
  ): Promise<readonly ReadState[]> {
    if (token !== undefined || keys.length === 0)
      return await this.#readInParts(keys, options, token);
    const states = fitsRequest(keys) ? await this.#readIfFits({ keys }, options) : undefined;
    return states ?? (await this.#readInSnapshot(keys, options));
  }

  async #readInSnapshot(
    keys: readonly Uint8Array[],
    options: ReadOptions,
  ): Promise<readonly ReadState[]> {
    for (let left = OPENINGS - 1; ; left--) {
      const { token, close } = await this.share(options);
      const states = await this.#readInParts(keys, options, token).catch(expected).finally(close);
      if (!(states instanceof KvError)) return states;
      if (states.code !== 'KV_SNAPSHOT_ENDED' || left === 0) throw states;
    }
  }

  async #readInParts(
    keys: readonly Uint8Array[],
    options: ReadOptions,
    token: string | undefined,
  ): Promise<readonly ReadState[]> {
    const readPart = async (some: readonly Uint8Array[]): Promise<readonly ReadState[]> => {
      const states = await this.#readIfFits({ keys: some, token }, options).catch(expected);
      if (states instanceof KvError && !states.row.retryable) throw states;
      if (states instanceof KvError) return some.map(() => failedState(states));
      if (states !== undefined) return states;
      const half = some.length >> 1;
      return [...(await readPart(some.slice(0, half))), ...(await readPart(some.slice(half)))];
    };
    const parts: (readonly ReadState[])[] = [];
    const numbers = Array.from({ length: Math.ceil(keys.length / PARTS.keys) }).keys();
    await eachAtOnce(numbers, PARTS.atOnce, async (at) => {
      parts[at] = await readPart(keys.slice(at * PARTS.keys, (at + 1) * PARTS.keys));
    });
    return parts.flat();
  }

  /** Returns undefined if the values are too large for one response. Like a get, it waits for a lost range. */
  async #readIfFits(
    query: SnapshotQuery,
    options: ReadOptions,
  ): Promise<readonly ReadState[] | undefined> {
    const { clock, random, retryLoop } = this.#dispatcher.context;
    const deadlineMs = clock.monotonicMs() + (options.timeoutMs ?? this.#dispatcher.timeoutMs);
    const backoff = new Backoff(random, { baseMs: 50, maxMs: 400 });
    let states: readonly ReadState[] | undefined;
    for (let limits = options; ;) {
      const read = await this.#send({ ...query, allowsFailures: true }, limits).catch(expected);
      if (read instanceof KvError) {
        if (read.code === 'KV_VALUE_TOO_LARGE' && query.keys.length > 1) return undefined;
        if (states === undefined || !read.row.retryable) throw read;
        return states;
      }
      const { coordinator, tookMs, entries } = read;
      states = entries.map((state) => ({ coordinator, tookMs, ...state }));
      const waitMs = entries.some(({ error }) => error?.row.retryable === true)
        ? backoff.nextMs()
        : Infinity;
      const timeoutMs = Math.floor(deadlineMs - clock.monotonicMs() - waitMs);
      if (retryLoop.failsFast || timeoutMs <= Math.min(2 * tookMs, LAST_ATTEMPT_MS)) return states;
      await retryLoop.pause(waitMs, options.signal);
      limits = { ...options, timeoutMs };
    }
  }

  /** A namespace that the ring lacks may be new. If the ring is late, a node's refusal tells the mode. */
  async #mayBeSerial(options: ReadOptions): Promise<boolean> {
    const { ring } = this.#dispatcher;
    ring.keepFresh();
    if (ring.map === undefined) await ring.known(RING_WAIT_MS).catch(expected);
    return (ring.map?.modeOf(this.namespaceOf(options)) ?? 'serial') === 'serial';
  }
}

function fitsRequest(keys: readonly Uint8Array[]): boolean {
  const keyBytes = keys.reduce((sum, key) => sum + key.length, 0);
  return keys.length <= TRANSACTION_KEYS_MAX && keyBytes <= KEY_BYTES;
}

function isUnserved(end: unknown): boolean {
  return (
    end instanceof KvError && (end.code === 'KV_WRONG_MODE' || end.reason === 'unfinished-upgrade')
  );
}
