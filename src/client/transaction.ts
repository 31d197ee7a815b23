import { adviseProgram } from '../core/caller-advice.js';
import { KvError } from '../core/errors.js';
import {
  partitionRefusal,
  sumOf,
  type Condition,
  type Transaction,
  type TransactionWrite,
} from '../core/transaction.js';
import { expiresAtRefusal } from '../core/version/time-to-live.js';
import type { Clock } from '../env/clock.js';
import { pause } from '../env/pause.js';
import type { Random } from '../env/random.js';
import { copyBytes, toHex, utf8Encode } from '../stdx/bytes.js';
import { getResult, type GetResult } from './get-result.js';
import { bytesOf, checkOptions, refuseOptions, type BytesLike } from './input/arguments.js';
import { ADD_EXPIRY, PUT_EXPIRY, writeOf, type Expiry } from './input/transaction-input.js';
import type { QueueTicket } from './operations/conflict-queues.js';

/** What a transaction needs from its client. */
export interface TransactionParts {
  readonly tag: Uint8Array;
  readonly clock: Clock;
  readonly random: Random;
  readonly ticket: QueueTicket;
  /** No new attempt starts after this time. */
  readonly timeoutMs: number;
  /** Whether the caller chose the level, so that an error may refer to it. */
  readonly isLevelGiven: boolean;
  readonly get: (key: Uint8Array) => Promise<GetResult>;
  readonly commit: (transaction: Transaction) => Promise<unknown>;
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

/** Bounds of the delay after a first conflict: in durations of that attempt, and in ms. */
const DELAY_ATTEMPTS = 4;
const DELAY_MAX_MS = 200;

/**
 * Runs `body`, then commits its writes on the condition that every key it read is unchanged. All
 * reads and writes therefore take effect at the instant of the commit.
 *
 * Only a failed condition causes another attempt. A commit with an unknown outcome never does,
 * because both attempts could apply.
 */
export async function runTransaction<T>(
  parts: TransactionParts,
  body: (scope: TransactionScope) => T | Promise<T>,
): Promise<T> {
  const { clock, random, ticket } = parts;
  const deadlineMs = clock.monotonicMs() + parts.timeoutMs;
  try {
    for (let attempts = 1; ; attempts++) {
      const beganMs = clock.monotonicMs();
      const attempt = new Attempt(parts, deadlineMs);
      const end = await attempt.run(body);
      if (!(end instanceof KvError)) return end.result;
      // The delay shrinks with each conflict. A growing one would let the last winner, which does
      // not wait at all, starve the other clients.
      const failedMs = clock.monotonicMs();
      const boundMs = Math.min(DELAY_MAX_MS, DELAY_ATTEMPTS * (failedMs - beganMs));
      const retryMs = failedMs + 1 + (boundMs / attempts) * random.nextFloat();
      if (retryMs >= deadlineMs || !(await ticket.wait(attempt.keysRead(), deadlineMs)))
        throw timedOut(end, attempts);
      const delayMs = retryMs - clock.monotonicMs();
      if (delayMs > 0) await pause(clock, delayMs);
    }
  } finally {
    ticket.leave();
  }
}

function timedOut(conflict: KvError, attempts: number): KvError {
  return new KvError(
    conflict.code,
    `the transaction conflicted with other writes until it timed out; in attempt ${attempts}, ${conflict.message}`,
    { condition: conflict.condition, cause: conflict },
  );
}

class Attempt implements TransactionScope {
  readonly #parts: TransactionParts;
  readonly #deadlineMs: number;
  /** Keyed by the hex of the key. */
  readonly #reads = new Map<string, Promise<GetResult>>();
  readonly #writes = new Map<string, TransactionWrite>();
  /** One for each finished read. */
  readonly #conditions: Condition[] = [];
  #isOver = false;

  constructor(parts: TransactionParts, deadlineMs: number) {
    this.#parts = parts;
    this.#deadlineMs = deadlineMs;
  }

  keysRead(): Iterable<string> {
    return this.#reads.keys();
  }

  /** Returns the result of `body`, or the conflict that calls for another attempt. */
  async run<T>(
    body: (scope: TransactionScope) => T | Promise<T>,
  ): Promise<{ readonly result: T } | KvError> {
    let result: T;
    try {
      result = await body(this);
    } catch (error) {
      // The reads happened at different times. Do not report an error about a state that never
      // existed.
      const conflict = await this.#commit([]);
      if (conflict !== undefined) return conflict;
      throw error;
    }
    return (await this.#commit([...this.#writes.values()])) ?? { result };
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
    const { ticket } = this.#parts;
    // New transactions must not overtake the queue, or it would never drain.
    if (ticket.isContended(name)) await ticket.wait([name], this.#deadlineMs);
    const result = await this.#parts.get(key).catch((error: unknown) => {
      const isRefused = error instanceof KvError && error.code === 'KV_LEVEL_NOT_HERE';
      if (!isRefused || this.#parts.isLevelGiven) throw error;
      const message = 'transaction() needs a namespace in serial mode';
      throw new KvError('KV_LEVEL_NOT_HERE', message, { cause: error });
    });
    const version = result.found ? result.version : undefined;
    this.#conditions.push(
      version === undefined ? { kind: 'absent', key } : { kind: 'version', key, version },
    );
    return result;
  }

  /** Checks that the key can be used now, and returns its name in the maps. */
  #admit(key: Uint8Array): string {
    if (this.#isOver)
      throw new TypeError('the transaction has ended: await all its work inside the function');
    const refusal = partitionRefusal(this.#parts.tag, key);
    if (refusal !== undefined) throw refusal;
    return toHex(key);
  }

  /** Returns the conflict, if there is one. */
  async #commit(writes: readonly TransactionWrite[]): Promise<KvError | undefined> {
    this.#isOver = true;
    // A single read is already linearizable.
    if (writes.length === 0 && this.#conditions.length < 2) return undefined;
    try {
      await this.#parts.commit({ conditions: this.#conditions, writes });
      return undefined;
    } catch (error) {
      const isConflict = error instanceof KvError && error.code === 'KV_CONDITION_FAILED';
      if (isConflict && error.outcome === 'not_applied') return error;
      throw error;
    }
  }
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
  return getResult(key, {
    kind: 'read',
    found: value !== undefined,
    value,
    version: undefined,
    expiresAtMs: undefined,
    coordinator: '',
    tookMs: 0,
    trace: undefined,
  });
}
