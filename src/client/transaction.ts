import { adviseProgram } from '../core/caller-advice.js';
import { expected, KvError } from '../core/errors.js';
import type { SnapshotRequest } from '../core/operations.js';
import { quoteBytes } from '../core/quote-bytes.js';
import type { KeyState, PartitionSnapshot } from '../core/snapshot.js';
import {
  conditionsRefusal,
  partitionRefusal,
  sumOf,
  TRANSACTION_KEYS_MAX,
  type Condition,
  type Transaction,
  type TransactionWrite,
} from '../core/transaction.js';
import { expiresAtRefusal } from '../core/version/time-to-live.js';
import type { Version } from '../core/version/version.js';
import type { AsyncContext } from '../env/async-context.js';
import type { Clock } from '../env/clock.js';
import { pause } from '../env/pause.js';
import type { Random } from '../env/random.js';
import { copyBytes, utf8Encode } from '../stdx/bytes.js';
import { BodyRun } from './body-run.js';
import { getResult, type GetResult } from './get-result.js';
import { bytesOf, checkOptions, refuseOptions, type BytesLike } from './input/arguments.js';
import type { SnapshotQuery } from './input/requests.js';
import { ADD_EXPIRY, PUT_EXPIRY, writeOf, type Expiry } from './input/transaction-input.js';

/** What a transaction needs from its client. */
export interface TransactionParts {
  /** If given, every key must have it. */
  readonly tag: Uint8Array | undefined;
  readonly hasId: boolean;
  readonly namespace: string;
  /** The time to live of each write that has no expiry of its own. */
  readonly ttlMs: number | undefined;
  /** Holds the attempt while its function runs. */
  readonly context: AsyncContext<EnclosingAttempt> | undefined;
  readonly clock: Clock;
  readonly random: Random;
  /** No new attempt starts after this time. The default grows with the keys that were read. */
  readonly timeoutMs: (keys: readonly Uint8Array[]) => number;
  /** Whether the caller chose the level, so that an error may refer to it. */
  readonly isLevelGiven: boolean;
  readonly get: (key: Uint8Array) => Promise<GetResult>;
  readonly snapshot: (
    query: SnapshotQuery,
    timeoutMs: number,
  ) => Promise<PartitionSnapshot | undefined>;
  readonly commit: (
    transaction: Transaction,
    turn: Version | undefined,
  ) => Promise<{ readonly repeated?: boolean | undefined }>;
}

type Found = Pick<KeyState, 'found' | 'version'>;

/**
 * Receives the calls that a function makes on its transaction's client, instead of on its scope.
 * Once the function has ended, they are ordinary calls.
 */
export interface EnclosingAttempt {
  /** @throws TypeError, because the write would apply in every attempt */
  refuseWrite(key: Uint8Array): void;
  /** @throws TypeError */
  refuseNesting(): void;
  /** Makes the commit check a read, if the transaction can use its key. */
  include<T extends Found>(
    place: { readonly namespace: string; readonly key: Uint8Array },
    read: Promise<T>,
  ): Promise<T>;
}

/** The reads and writes of one attempt. Writes are buffered until the function returns. */
export interface TransactionScope {
  /** Reads a key, including this transaction's own writes, which have an expiry but no version yet. */
  get(key: BytesLike, options?: never): Promise<GetResult>;
  put(key: BytesLike, value: BytesLike, options?: Expiry): void;
  delete(key: BytesLike, options?: never): void;
  /** Adds to a counter. Unless the key is also read, this conflicts with no other transaction. */
  add(key: BytesLike, amount: number | bigint, options?: Pick<Expiry, 'ttlMs'>): void;
}

/** Bounds of the delay after a turn has not helped: in durations of that attempt, and in ms. */
const DELAY_ATTEMPTS = 4;
const DELAY_MAX_MS = 200;
/** Each conflict makes the next turn longer by this, plus twice the time that the function took. */
const TURN_MS = 100;
const TURN_MAX_MS = 1_000;

/** The keys that an attempt has read in one snapshot before its function runs, by their hex. */
interface Start {
  readonly states: ReadonlyMap<string, { readonly key: Uint8Array; readonly state: KeyState }>;
  readonly turn: Version | undefined;
}

const FRESH: Start = { states: new Map(), turn: undefined };

/**
 * Runs `body`, then commits its writes on the condition that every key it read is unchanged. All
 * reads and writes therefore take effect at the instant of the commit. Returns undefined if another
 * call has applied the id.
 *
 * Only a failed condition causes another attempt. A commit with an unknown outcome never does,
 * because both attempts could apply. The next attempt reads the known keys in one snapshot, and
 * waits for a turn on them if it will probably write.
 */
export async function runTransaction<T>(
  parts: TransactionParts,
  body: (scope: TransactionScope) => T | Promise<T>,
): Promise<T | undefined> {
  const { clock, random } = parts;
  const startMs = clock.monotonicMs();
  const keys = new Map<string, Uint8Array>();
  let age: Version | undefined;
  const turnOf = (holdMs: number): SnapshotRequest['turn'] => {
    const ms = Math.floor(clock.wallMs());
    age ??= { ms, logical: 0, writerHi: random.nextU32(), writerLo: random.nextU32() };
    return { age, holdMs };
  };
  let holdMs = 0;
  for (let attempts = 1, start = FRESH; ; attempts++) {
    const beganMs = clock.monotonicMs();
    const keysRead = (): readonly Uint8Array[] => {
      for (const [name, { key }] of attempt.conditions) keys.set(name, key);
      return [...keys.values()];
    };
    const attempt: Attempt = new Attempt(parts, start, () =>
      startOf(parts, { keys: keysRead(), turn: turnOf(0) }, parts.timeoutMs(keysRead())),
    );
    const end = await attempt.run(body);
    if (!(end instanceof KvError)) return end.result;
    // The delay shrinks with each conflict. A growing one would let the last winner, which does
    // not wait at all, starve the other clients.
    const boundMs = Math.min(DELAY_MAX_MS, DELAY_ATTEMPTS * (clock.monotonicMs() - beganMs));
    if (attempts > 1 && attempt.next === undefined)
      await pause(clock, 1 + (boundMs / attempts) * random.nextFloat());
    const leftMs = startMs + parts.timeoutMs(keysRead()) - clock.monotonicMs();
    if (leftMs <= 0) throw timedOut(end, attempts);
    holdMs = Math.min(TURN_MAX_MS, Math.ceil(holdMs + TURN_MS + 2 * attempt.bodyMs));
    const turn = turnOf(attempt.hasWrites ? holdMs : 0);
    const next =
      attempt.next ?? (await startOf(parts, { keys: keysRead(), turn }, leftMs).catch(expected));
    // Without the conflicts, that read would have had all the time.
    if (next instanceof KvError)
      throw next.code === 'KV_READ_TIMEOUT' ? timedOut(next, attempts) : next;
    start = next;
  }
}

async function startOf(
  parts: TransactionParts,
  query: SnapshotQuery,
  leftMs: number,
): Promise<Start> {
  const { keys, turn } = query;
  if (keys.length === 0 || keys.length > TRANSACTION_KEYS_MAX) return FRESH;
  const snapshot = await parts.snapshot(query, Math.ceil(leftMs)).catch((error: unknown) => {
    // The keys of several attempts may not fit one snapshot, although those of each fit its commit.
    const code = error instanceof KvError ? error.code : undefined;
    if (code === 'KV_VALUE_TOO_LARGE' || code === 'KV_USAGE') return undefined;
    throw error;
  });
  if (snapshot === undefined) return FRESH;
  const states = keys.map(
    (key, at) => [key.toHex(), { key, state: snapshot.entries[at]! }] as const,
  );
  return { states: new Map(states), turn: turn?.holdMs === 0 ? undefined : turn?.age };
}

function timedOut(conflict: KvError, attempts: number): KvError {
  return new KvError(
    'KV_CONTENDED',
    `the transaction conflicted with other writes until it timed out; in attempt ${attempts}, ${conflict.message}`,
    { reason: 'contention', condition: conflict.condition, cause: conflict },
  );
}

class Attempt implements TransactionScope, EnclosingAttempt {
  /** One for each finished read. Like the other maps, it is keyed by the hex of the key. */
  readonly conditions = new Map<string, Condition>();
  /** How long the function has taken. */
  bodyMs = 0;
  /** The snapshot that has shown a conflict. The next attempt can start from it. */
  next: Start | undefined;
  readonly #parts: TransactionParts;
  readonly #start: Start;
  readonly #snapshot: () => Promise<Start>;
  readonly #reads = new Map<string, Promise<GetResult>>();
  readonly #writes = new Map<string, TransactionWrite>();
  readonly #run = new BodyRun();
  /** The snapshot and the single reads from which the function has its values. */
  readonly #moments = new Set<object>();
  #defaultTtlMs: Promise<number | undefined> | undefined;

  constructor(parts: TransactionParts, start: Start, snapshot: () => Promise<Start>) {
    this.#parts = parts;
    this.#snapshot = snapshot;
    this.#start = start;
  }

  get hasWrites(): boolean {
    return this.#writes.size > 0;
  }

  /** Returns the result of `body`, or the conflict that calls for another attempt. */
  async run<T>(
    body: (scope: TransactionScope) => T | Promise<T>,
  ): Promise<{ readonly result: T | undefined } | KvError> {
    const { clock, context } = this.#parts;
    const beganMs = clock.monotonicMs();
    let result: T;
    try {
      result = await (context ? context.run(this, () => body(this)) : body(this));
    } catch (error) {
      this.#run.threw();
      // The reads happened at different times. Do not report an error about a state that never
      // existed, or that the id's own transaction has left.
      const end = await this.#commit([], beganMs);
      if (end !== undefined) return end;
      throw error;
    }
    await this.#run.returned(clock);
    return (await this.#commit([...this.#writes.values()], beganMs)) ?? { result };
  }

  refuseWrite(key: Uint8Array): void {
    if (!this.#run.isOver)
      this.#run.refuse(
        `the client cannot write ${quoteBytes(key)} inside the function of its transaction(), which may run again: use t.put, t.add or t.delete, or write afterwards`,
      );
  }

  refuseNesting(): void {
    if (!this.#run.isOver)
      this.#run.refuse(
        'transaction() cannot run inside the function of another, which may run again: pass t on instead',
      );
  }

  include<T extends Found>(
    { namespace, key }: { readonly namespace: string; readonly key: Uint8Array },
    read: Promise<T>,
  ): Promise<T> {
    const isUsable = namespace === this.#parts.namespace && this.#tagRefusal(key) === undefined;
    if (this.#run.isOver || !isUsable) return read;
    return this.#run.reading(read.then((found) => this.#observed(key, found)));
  }

  get(given: BytesLike, options?: never): Promise<GetResult> {
    return this.#run.reading(this.#get(given, options));
  }

  put(key: BytesLike, value: BytesLike, options: Expiry = {}): void {
    checkOptions(options, PUT_EXPIRY);
    const lifetime = {
      ttlMs: options.ttlMs ?? undefined,
      expiresAtMs: options.expiresAtMs ?? undefined,
    };
    const refusal = expiresAtRefusal(lifetime);
    if (refusal !== undefined) throw refusal;
    this.#buffer(writeOf({ kind: 'put', key, value, ...lifetime }));
  }

  delete(key: BytesLike, options?: never): void {
    refuseOptions(options);
    this.#buffer(writeOf({ kind: 'delete', key }));
  }

  add(key: BytesLike, amount: number | bigint, options: Pick<Expiry, 'ttlMs'> = {}): void {
    checkOptions(options, ADD_EXPIRY);
    this.#buffer(writeOf({ kind: 'add', key, amount, ttlMs: options.ttlMs }));
  }

  async #get(given: BytesLike, options?: never): Promise<GetResult> {
    refuseOptions(options);
    const key = bytesOf('key', given);
    const name = this.#admit(key);
    const write = this.#written(name);
    const read = (): Promise<GetResult> =>
      this.#reads.getOrInsertComputed(name, () => this.#read(key, name));
    if (write === undefined) return await read();
    const stored = write.kind === 'add' ? await read() : undefined;
    const value = valueAfter(write, stored?.value);
    const expiresAtMs = await this.#expiryAfter(write, stored);
    return resultOf(key, { found: value !== undefined, value, version: undefined, expiresAtMs });
  }

  /** Returns the expiry that a write would get if it applied now. */
  async #expiryAfter(write: TransactionWrite, stored?: GetResult): Promise<number | undefined> {
    if (write.kind === 'delete') return undefined;
    if (write.kind === 'put' && write.expiresAtMs !== undefined)
      return write.expiresAtMs === 'never' ? undefined : write.expiresAtMs;
    const givenMs = write.ttlMs ?? this.#parts.ttlMs;
    if (givenMs === undefined && stored?.found === true) return stored.expiresAtMs;
    const ttlMs = givenMs ?? (await (this.#defaultTtlMs ??= this.#fetchDefaultTtl(write.key)));
    return ttlMs === undefined ? undefined : this.#parts.clock.wallMs() + ttlMs;
  }

  async #fetchDefaultTtl(key: Uint8Array): Promise<number | undefined> {
    const { snapshot, timeoutMs } = this.#parts;
    return (await snapshot({ keys: [key], keysOnly: true }, timeoutMs([key])))?.defaultTtlMs;
  }

  #buffer(write: TransactionWrite): void {
    const name = this.#admit(write.key);
    this.#writes.set(name, combined(this.#written(name), write));
  }

  /** Returns the buffered write of a key. A put whose expiry has passed only removes the old value. */
  #written(name: string): TransactionWrite | undefined {
    const write = this.#writes.get(name);
    if (write?.kind !== 'put' || typeof write.expiresAtMs !== 'number') return write;
    return write.expiresAtMs > this.#parts.clock.wallMs()
      ? write
      : { kind: 'delete', key: write.key };
  }

  async #read(key: Uint8Array, name: string): Promise<GetResult> {
    const known = this.#start.states.get(name)?.state;
    if (known !== undefined) {
      this.#observed(key, known, this.#start);
      return resultOf(key, { ...known, value: known.value && copyBytes(known.value) });
    }
    const result = await this.#parts.get(key).catch((error: unknown) => {
      const isRefused = error instanceof KvError && error.code === 'KV_LEVEL_NOT_HERE';
      if (!isRefused || this.#parts.isLevelGiven) throw error;
      const message = 'transaction() needs a namespace in serial mode';
      throw new KvError('KV_LEVEL_NOT_HERE', message, { cause: error });
    });
    return this.#observed(key, result);
  }

  /** If a key is read twice, the commit checks the first state, and so fails if they differ. */
  #observed<T extends Found>(key: Uint8Array, found: T, moment: object = found): T {
    this.conditions.getOrInsert(key.toHex(), conditionOf(key, found));
    this.#moments.add(moment);
    return found;
  }

  /** Checks that the key can be used now, and returns its name in the maps. */
  #admit(key: Uint8Array): string {
    this.#run.refuseLateCall();
    const refusal = this.#tagRefusal(key);
    if (refusal !== undefined) throw refusal;
    return key.toHex();
  }

  #tagRefusal(key: Uint8Array): KvError | undefined {
    const { tag } = this.#parts;
    return tag && partitionRefusal(tag, key);
  }

  /** Returns the conflict, or an empty result if another call has applied the id. */
  async #commit(
    writes: readonly TransactionWrite[],
    beganMs: number,
  ): Promise<KvError | { readonly result: undefined } | undefined> {
    const { clock, hasId, commit } = this.#parts;
    const { states, turn } = this.#start;
    this.#run.throwSlip();
    this.bodyMs = clock.monotonicMs() - beganMs;
    const conditions = new Map(this.conditions);
    // A single read is already linearizable, and so is one snapshot.
    const isValid = writes.length === 0 && this.#moments.size < 2;
    if (writes.length === 0 && !hasId && turn === undefined) {
      if (isValid) return undefined;
      // A commit would lock the keys, and a snapshot seldom does.
      const now = await this.#snapshot();
      if (now !== FRESH) return this.#conflictWith(now, conditions);
    }
    // A commit ends the turn only in the partitions of its keys.
    for (const [name, { key, state }] of turn === undefined ? [] : states)
      if (conditions.size < TRANSACTION_KEYS_MAX) conditions.set(name, conditionOf(key, state));
    try {
      const { repeated } = await commit({ conditions: [...conditions.values()], writes }, turn);
      return hasId && repeated === true ? { result: undefined } : undefined;
    } catch (error) {
      const isConflict = error instanceof KvError && error.code === 'KV_CONDITION_FAILED';
      if (isConflict && error.outcome === 'not_applied') return isValid ? undefined : error;
      throw error;
    }
  }

  #conflictWith(now: Start, conditions: ReadonlyMap<string, Condition>): KvError | undefined {
    this.next = now;
    return conditionsRefusal([...conditions.values()], (key) => {
      const { value, version } = now.states.get(key.toHex())?.state ?? {};
      return value && version && { value, version };
    });
  }
}

function conditionOf(key: Uint8Array, { found, version }: Found): Condition {
  return found && version !== undefined
    ? { kind: 'version', key, version }
    : { kind: 'absent', key };
}

/** Combines two writes to a key, because a transaction writes each key once. */
function combined(first: TransactionWrite | undefined, second: TransactionWrite): TransactionWrite {
  if (first === undefined || second.kind !== 'add') return second;
  const { key } = second;
  const ttlMs = second.ttlMs ?? (first.kind === 'delete' ? undefined : first.ttlMs);
  if (first.kind === 'add')
    return writeOf({ kind: 'add', key, amount: first.amount + second.amount, ttlMs });
  const expiresAtMs = first.kind === 'put' && ttlMs === undefined ? first.expiresAtMs : undefined;
  return { kind: 'put', key, value: added(second, valueAfter(first)), ttlMs, expiresAtMs };
}

function valueAfter(write: TransactionWrite, before?: Uint8Array): Uint8Array | undefined {
  if (write.kind === 'add') return added(write, before);
  return write.kind === 'put' ? copyBytes(write.value) : undefined;
}

function added(
  write: Extract<TransactionWrite, { readonly kind: 'add' }>,
  before: Uint8Array | undefined,
): Uint8Array {
  const sum = sumOf(write, before);
  if (sum instanceof KvError) throw adviseProgram(sum);
  return utf8Encode(String(sum));
}

function resultOf(key: Uint8Array, state: KeyState): GetResult {
  return getResult(key, { kind: 'read', ...state, coordinator: '', tookMs: 0, trace: undefined });
}
