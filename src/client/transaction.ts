import { adviseProgram } from '../core/caller-advice.js';
import { expected, KvError } from '../core/errors.js';
import type { SnapshotRequest } from '../core/operations.js';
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
import type { Clock } from '../env/clock.js';
import { pause } from '../env/pause.js';
import type { Random } from '../env/random.js';
import { copyBytes, toHex, utf8Encode } from '../stdx/bytes.js';
import { getResult, type GetResult } from './get-result.js';
import { bytesOf, checkOptions, refuseOptions, type BytesLike } from './input/arguments.js';
import { ADD_EXPIRY, PUT_EXPIRY, writeOf, type Expiry } from './input/transaction-input.js';

/** What a transaction needs from its client. */
export interface TransactionParts {
  /** If given, every key must have it. */
  readonly tag: Uint8Array | undefined;
  readonly hasId: boolean;
  readonly clock: Clock;
  readonly random: Random;
  /** No new attempt starts after this time. The default grows with the keys that were read. */
  readonly timeoutMs: (keys: readonly Uint8Array[]) => number;
  /** Whether the caller chose the level, so that an error may refer to it. */
  readonly isLevelGiven: boolean;
  readonly get: (key: Uint8Array) => Promise<GetResult>;
  readonly snapshot: (
    query: Pick<SnapshotRequest, 'keys' | 'turn'>,
    timeoutMs: number,
  ) => Promise<PartitionSnapshot | undefined>;
  readonly commit: (
    transaction: Transaction,
    turn: Version | undefined,
  ) => Promise<{ readonly repeated?: boolean | undefined }>;
}

/** The reads and writes of one attempt. Writes are buffered until the function returns. */
export interface TransactionScope {
  /** Reads a key, including this transaction's own writes, which have no version yet. */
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
  query: Pick<SnapshotRequest, 'keys' | 'turn'>,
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
    (key, at) => [toHex(key), { key, state: snapshot.entries[at]! }] as const,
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

class Attempt implements TransactionScope {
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
  #isOver = false;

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
    const beganMs = this.#parts.clock.monotonicMs();
    let result: T;
    try {
      result = await body(this);
    } catch (error) {
      // The reads happened at different times. Do not report an error about a state that never
      // existed, or that the id's own transaction has left.
      const end = await this.#commit([], beganMs);
      if (end !== undefined) return end;
      throw error;
    }
    return (await this.#commit([...this.#writes.values()], beganMs)) ?? { result };
  }

  async get(given: BytesLike, options?: never): Promise<GetResult> {
    refuseOptions(options);
    const key = bytesOf('key', given);
    const name = this.#admit(key);
    const write = this.#written(name);
    if (write !== undefined && write.kind !== 'add') return buffered(key, valueAfter(write));
    const read = this.#reads.get(name) ?? this.#read(key, name);
    this.#reads.set(name, read);
    const stored = await read;
    return write === undefined ? stored : buffered(key, valueAfter(write, stored.value));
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
      this.conditions.set(name, conditionOf(key, known));
      return resultOf(key, { ...known, value: known.value && copyBytes(known.value) });
    }
    const result = await this.#parts.get(key).catch((error: unknown) => {
      const isRefused = error instanceof KvError && error.code === 'KV_LEVEL_NOT_HERE';
      if (!isRefused || this.#parts.isLevelGiven) throw error;
      const message = 'transaction() needs a namespace in serial mode';
      throw new KvError('KV_LEVEL_NOT_HERE', message, { cause: error });
    });
    this.conditions.set(name, conditionOf(key, result));
    return result;
  }

  /** Checks that the key can be used now, and returns its name in the maps. */
  #admit(key: Uint8Array): string {
    if (this.#isOver)
      throw new TypeError('the transaction has ended: await all its work inside the function');
    const { tag } = this.#parts;
    const refusal = tag && partitionRefusal(tag, key);
    if (refusal !== undefined) throw refusal;
    return toHex(key);
  }

  /** Returns the conflict, or an empty result if another call has applied the id. */
  async #commit(
    writes: readonly TransactionWrite[],
    beganMs: number,
  ): Promise<KvError | { readonly result: undefined } | undefined> {
    const { clock, hasId, commit } = this.#parts;
    const { states, turn } = this.#start;
    this.#isOver = true;
    this.bodyMs = clock.monotonicMs() - beganMs;
    const conditions = new Map(this.conditions);
    // A single read is already linearizable, and so is one snapshot.
    const isValid =
      writes.length === 0 &&
      (conditions.size < 2 || [...conditions.keys()].every((name) => states.has(name)));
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
      const { value, version } = now.states.get(toHex(key))?.state ?? {};
      return value && version && { value, version };
    });
  }
}

function conditionOf(
  key: Uint8Array,
  { found, version }: Pick<KeyState, 'found' | 'version'>,
): Condition {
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

function buffered(key: Uint8Array, value: Uint8Array | undefined): GetResult {
  const found = value !== undefined;
  return resultOf(key, { found, value, version: undefined, expiresAtMs: undefined });
}

function resultOf(key: Uint8Array, state: KeyState): GetResult {
  return getResult(key, { kind: 'read', ...state, coordinator: '', tookMs: 0, trace: undefined });
}
