import { appendedKeys, prefixRefusal } from '../core/append.js';
import { adviseProgram } from '../core/caller-advice.js';
import { badUsage, expected, KvError } from '../core/errors.js';
import { quoteBytes } from '../core/quote-bytes.js';
import { isInRange, rangeTurnKey, type KeyRange } from '../core/range-condition.js';
import {
  isConflict,
  runOptimistically,
  type OptimisticCaller,
  type OptimisticCommit,
  type OptimisticRun,
} from '../core/retry/optimistic-loop.js';
import type { ScanRequest } from '../core/scan/scan-messages.js';
import { partitionOf } from '../core/ring/token.js';
import { snapshotRefusal, type KeyState, type PartitionSnapshot } from '../core/snapshot.js';
import {
  conditionsRefusal,
  partitionRefusal,
  sumOf,
  TRANSACTION_KEYS_MAX,
  type Condition,
  type TransactionWrite,
} from '../core/transaction.js';
import { highestOf } from '../core/version/hlc.js';
import { expiresAtRefusal } from '../core/version/time-to-live.js';
import type { Version } from '../core/version/version.js';
import type { AsyncContext } from '../env/async-context.js';
import type { Clock } from '../env/clock.js';
import type { Random } from '../env/random.js';
import { assert } from '../stdx/assert.js';
import { copyBytes, utf8Encode } from '../stdx/bytes.js';
import { AppendedKey } from './appended-key.js';
import { BodyRun } from './body-run.js';
import { getResult, type GetResult } from './get-result.js';
import { bytesOf, checkOptions, refuseOptions, type BytesLike } from './input/arguments.js';
import type { SnapshotQuery } from './input/requests.js';
import {
  ADD_EXPIRY,
  PUT_EXPIRY,
  rangeOf,
  writeOf,
  type Expiry,
} from './input/transaction-input.js';
import type { KeyResults } from './operations/moment-reads.js';
import { ReadGroup } from './operations/read-group.js';
import { conditionsOf, RangeRead, type OwnWrite } from './range-read.js';
import { RANGE_OPTIONS, type BeginRead, type Scan, type ScanOptions } from './scan.js';

interface Reads {
  readonly get: (key: Uint8Array) => Promise<GetResult>;
  readonly scan: (options: RangeOptions, beginRead: BeginRead) => Scan<Version | undefined>;
}

/** What a transaction needs from its client. */
export interface TransactionParts extends Reads {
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
  /** Reads keys at one moment, if the cluster can do that without locks. */
  readonly getTogether: (keys: readonly Uint8Array[]) => Promise<KeyResults>;
  /** Opens a snapshot of the namespace, in which a function then reads. @throws KvError */
  readonly openSnapshot: () => Promise<Reads & { readonly close: () => Promise<void> }>;
  /** Without a turn, it reads any number of keys. */
  readonly snapshot: (query: SnapshotQuery, timeoutMs: number) => Promise<PartitionSnapshot>;
  /** Without `timeoutMs`, it has the whole time of a call. */
  readonly commit: (commit: OptimisticCommit, timeoutMs?: number) => Promise<Committed>;
}

interface Committed {
  readonly version: Version;
  readonly repeated?: boolean | undefined;
}

/** The options of `t.scan`. They must name a hash tag. */
export type RangeOptions = Omit<ScanOptions, 'namespace' | 'level'>;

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
  /** @throws TypeError for a read of the transaction's namespace that the commit cannot check */
  refuseRead(namespace: string, what: string): void;
  /** Whether a read of the namespace through the client takes part. */
  includes(namespace: string): boolean;
  /** Makes the commit check a scan of the transaction's namespace. @throws TypeError without a hash tag */
  includeScan(request: ScanRequest): RangeRead | undefined;
  /** Makes the commit check a read of the transaction's namespace. */
  include<T extends Found>(
    place: { readonly namespace: string; readonly key: Uint8Array },
    read: Promise<T>,
  ): Promise<T>;
}

/** The reads and writes of one attempt. Writes are buffered until the function returns. */
export interface TransactionScope {
  /** Reads a key, including this transaction's own writes, which have an expiry but no version yet. */
  get(key: BytesLike, options?: never): Promise<GetResult>;
  /**
   * Scans one hash tag, including the writes that this transaction made before the loop. The commit checks
   * the range as far as the loop has read it.
   */
  scan(options: RangeOptions): Scan<Version | undefined>;
  put(key: BytesLike, value: BytesLike, options?: Expiry): void;
  /** Writes under a prefix with a hash tag, and a suffix that the commit assigns. This never conflicts. */
  append(prefix: BytesLike, value: BytesLike, options?: Expiry): AppendedKey;
  delete(key: BytesLike, options?: never): void;
  /** Adds to a counter. Unless the key is also read, this conflicts with no other transaction. */
  add(key: BytesLike, amount: number | bigint, options?: Pick<Expiry, 'ttlMs'>): void;
}

/** The keys that an attempt has read in one snapshot before its function runs, by their hex. */
type Start = ReadonlyMap<string, KeyState>;

const FRESH: Start = new Map();
/** From this many keys on, one read of them all costs less than a get of each. */
const TOGETHER_KEYS = 8;
/** Places a transaction's own appends after all others. */
const LAST_VERSION = highestOf(2 ** 48 - 1);

/**
 * Runs `body`, then commits its writes on the condition that every key it read is unchanged. All
 * reads and writes therefore take effect at the instant of the commit. Returns undefined if another
 * call has applied the id.
 *
 * After a conflict, the next attempt first reads the known keys in one snapshot. A function that only
 * reads never locks: if checking its ranges would, it runs again in a snapshot of the namespace.
 */
export async function runTransaction<T>(
  parts: TransactionParts,
  body: (scope: TransactionScope) => T | Promise<T>,
): Promise<T | undefined> {
  const { clock, random, commit } = parts;
  const startMs = clock.monotonicMs();
  const keys = new Map<string, Uint8Array>();
  let last: Attempt | undefined;
  const keysRead = (): readonly Uint8Array[] => {
    for (const [name, { key }] of last?.conditions ?? []) keys.set(name, key);
    for (const [name, key] of last?.turnKeys ?? []) keys.set(name, key);
    return [...keys.values()];
  };
  const caller: OptimisticCaller = {
    clock,
    random,
    time: () => {
      const timeoutMs = parts.timeoutMs(keysRead());
      return { timeoutMs, deadlineMs: startMs + timeoutMs };
    },
    giveBack: (empty, timeoutMs) => commit(empty, timeoutMs).catch(expected),
  };
  const snapshotNow = (): Promise<Start> =>
    startOf(keysRead(), (all) =>
      parts.snapshot({ keys: all }, parts.timeoutMs(all)).catch(expected),
    );
  const end = await runOptimistically(caller, async (run) => {
    const read: ReadKeys = (all) =>
      run.read(
        all,
        last?.needsTurn === true,
        async (query, timeoutMs) =>
          (query.turn && snapshotRefusal(all)) ??
          (await parts.snapshot(query, timeoutMs).catch(expected)),
      );
    const start = last === undefined ? FRESH : (last.next ?? (await startOf(keysRead(), read)));
    last = new Attempt(parts, { run, start }, snapshotNow);
    const ended = await last.run(body);
    if (ended !== 'in a snapshot') return ended;
    const { get, scan, close } = await parts.openSnapshot();
    last = new Attempt(
      { ...parts, get, scan },
      { run, start: FRESH, isOneMoment: true },
      snapshotNow,
    );
    const again = await last.run(body).finally(close);
    assert(again !== 'in a snapshot', 'a function needs only one snapshot');
    return again;
  });
  if (end instanceof KvError) throw end;
  return end.result;
}

/** How an attempt ends: with a result, with a conflict, or with the need to run again in a snapshot. */
type End<T> = { readonly result: T | undefined } | KvError | 'in a snapshot';

interface Beginning {
  readonly run: OptimisticRun;
  readonly start: Start;
  /** Its `get` and `scan` read in an open snapshot. */
  readonly isOneMoment?: boolean;
}

type ReadKeys = (keys: readonly Uint8Array[]) => Promise<PartitionSnapshot | KvError>;

/** @throws KvError */
async function startOf(keys: readonly Uint8Array[], read: ReadKeys): Promise<Start> {
  if (keys.length === 0) return FRESH;
  const snapshot = await read(keys);
  if (!(snapshot instanceof KvError))
    return new Map(keys.map((key, at) => [key.toHex(), snapshot.entries[at]!]));
  // The keys of several attempts may not fit one snapshot, although those of each fit its commit.
  if (snapshot.code === 'KV_VALUE_TOO_LARGE' || snapshot.code === 'KV_USAGE') return FRESH;
  throw snapshot;
}

class Attempt implements TransactionScope, EnclosingAttempt {
  /** One for each finished read. Like the other maps, it is keyed by the hex of the key. */
  readonly conditions = new Map<string, Condition>();
  /** The keys that stand for its ranges in a turn. */
  readonly turnKeys = new Map<string, Uint8Array>();
  /** The snapshot that has shown a conflict. The next attempt can start from it. */
  next: Start | undefined;
  readonly #parts: TransactionParts;
  readonly #loopRun: OptimisticRun;
  readonly #start: Start;
  readonly #snapshot: () => Promise<Start>;
  readonly #reads = new Map<string, Promise<GetResult>>();
  readonly #writes = new Map<string, TransactionWrite>();
  readonly #appended: AppendedKey[] = [];
  readonly #ranges: RangeRead[] = [];
  /** The stored keys that its scans have covered. */
  readonly #scanned = new Set<string>();
  readonly #run = new BodyRun();
  /** The snapshot and the single reads from which the function has its values. */
  readonly #moments = new Set<object>();
  /** Set if all reads of the scope are from one moment. */
  readonly #moment: object | undefined;
  #group: ReadGroup<KeyResults> | undefined;
  #usesScopeScan = false;
  #defaultTtlMs: Promise<number | undefined> | undefined;

  constructor(
    parts: TransactionParts,
    { run, start, isOneMoment = false }: Beginning,
    snapshot: () => Promise<Start>,
  ) {
    this.#parts = parts;
    this.#loopRun = run;
    this.#snapshot = snapshot;
    this.#start = start;
    this.#moment = isOneMoment ? start : undefined;
  }

  /** No snapshot has the ranges, so even a function that only scans could fail again without a turn. */
  get needsTurn(): boolean {
    return this.#writes.size > 0 || this.#ranges.length > 0;
  }

  /** Returns the result of `body`, or the conflict that calls for another attempt. */
  async run<T>(body: (scope: TransactionScope) => T | Promise<T>): Promise<End<T>> {
    const { clock, context } = this.#parts;
    let result: T;
    try {
      result = await (context ? context.run(this, () => body(this)) : body(this));
    } catch (error) {
      this.#run.threw();
      // The reads happened at different times. Do not report an error about a state that never
      // existed, or that the id's own transaction has left.
      const end = await this.#commit([]);
      if (end !== undefined) return end;
      throw error;
    }
    await this.#run.returned(clock);
    return (await this.#commit([...this.#writes.values()])) ?? { result };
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

  refuseRead(namespace: string, what: string): void {
    if (this.includes(namespace))
      this.#run.refuse(
        `${what} cannot take part in transaction(): use t.get or t.scan with a hash tag, or read before or after the transaction`,
      );
  }

  includeScan(request: ScanRequest): RangeRead | undefined {
    if (request.tag.length === 0) this.refuseRead(request.namespace, 'a scan without a hash tag');
    return this.includes(request.namespace) ? this.#rangeRead(request, false) : undefined;
  }

  include<T extends Found>(
    { namespace, key }: { readonly namespace: string; readonly key: Uint8Array },
    read: Promise<T>,
  ): Promise<T> {
    if (!this.includes(namespace)) return read;
    return this.#run.reading(read.then((found) => this.#observed(key, found)));
  }

  get(given: BytesLike, options?: never): Promise<GetResult> {
    return this.#run.reading(this.#get(given, options));
  }

  scan(options: RangeOptions = {}): Scan<Version | undefined> {
    checkOptions<RangeOptions>(options, RANGE_OPTIONS);
    this.#admit(rangeOf(options).key);
    this.#usesScopeScan = true;
    return this.#parts.scan(options, (request) => this.#rangeRead(request, true));
  }

  put(key: BytesLike, value: BytesLike, options: Expiry = {}): void {
    this.#buffer(writeOf({ kind: 'put', key, value, ...lifetimeOf(options) }));
  }

  append(prefix: BytesLike, value: BytesLike, options: Expiry = {}): AppendedKey {
    const key = bytesOf('prefix', prefix);
    const write = writeOf({ kind: 'append', key, value, ...lifetimeOf(options) });
    const refusal = prefixRefusal(key);
    if (refusal !== undefined) throw refusal;
    this.#writes.set(`${this.#admit(key)} ${this.#appended.length}`, write);
    const appended = new AppendedKey();
    this.#appended.push(appended);
    return appended;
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
    const write = this.#writes.get(name);
    if (write === undefined) return await this.#readOnce(key, name);
    return resultOf(key, await this.#stateAfter(write));
  }

  #readOnce(key: Uint8Array, name: string): Promise<GetResult> {
    return this.#reads.getOrInsertComputed(name, () => this.#read(key, name));
  }

  async #stateAfter(buffered: TransactionWrite): Promise<KeyState> {
    const write = this.#effectOf(buffered);
    const { kind, key } = write;
    const stored = kind === 'add' ? await this.#readOnce(key, key.toHex()) : undefined;
    const value = valueAfter(write, stored?.value);
    const expiresAtMs = await this.#expiryAfter(write, stored);
    return { found: value !== undefined, value, version: undefined, expiresAtMs };
  }

  includes(namespace: string): boolean {
    return !this.#run.isOver && namespace === this.#parts.namespace;
  }

  /** Begins a loop of `t.scan`, or of the client's own `scan`, which may outlast the function. */
  #rangeRead(request: ScanRequest, isScoped: boolean): RangeRead {
    const read = new RangeRead(
      {
        reading: (page) => {
          if (isScoped) this.#run.refuseLateCall();
          // A page of one hash tag is a snapshot.
          this.#moments.add((isScoped ? this.#moment : undefined) ?? {});
          return this.#run.reading(page().catch((error: unknown) => this.#explain(error)));
        },
        ownWritesIn: async (range) => (isScoped ? await this.#ownWritesIn(range) : []),
        count: (key) => {
          if (this.#run.isOver || this.#isTooLarge()) return;
          this.#scanned.add(key.toHex());
          if (this.#isTooLarge() && (this.#writes.size > 0 || !isScoped))
            this.#run.refuse(tooManyScanned());
        },
      },
      request,
    );
    const turnKey = rangeTurnKey({ key: request.tag });
    this.turnKeys.set(turnKey.toHex(), turnKey);
    this.#ranges.push(read);
    return read;
  }

  #isTooLarge(): boolean {
    return this.#scanned.size > TRANSACTION_KEYS_MAX;
  }

  #ownWritesIn(range: KeyRange): Promise<readonly OwnWrite[]> {
    const places = appendedKeys([...this.#writes.values()], LAST_VERSION);
    const own: Promise<OwnWrite>[] = [];
    let appends = 0;
    for (const write of this.#writes.values()) {
      const isAppend = write.kind === 'append';
      const key = isAppend ? places[appends++]! : write.key;
      if (!isInRange(range, key)) continue;
      own.push(this.#stateAfter(write).then((state) => ({ key, isAppend, ...state })));
    }
    return Promise.all(own);
  }

  /** Returns the expiry that a write would get if it applied now. */
  async #expiryAfter(write: TransactionWrite, stored?: GetResult): Promise<number | undefined> {
    if (write.kind === 'delete') return undefined;
    if (write.kind !== 'add' && write.expiresAtMs !== undefined)
      return write.expiresAtMs === 'never' ? undefined : write.expiresAtMs;
    const givenMs = write.ttlMs ?? this.#parts.ttlMs;
    if (givenMs === undefined && stored?.found === true) return stored.expiresAtMs;
    const ttlMs = givenMs ?? (await (this.#defaultTtlMs ??= this.#fetchDefaultTtl(write.key)));
    return ttlMs === undefined ? undefined : this.#parts.clock.wallMs() + ttlMs;
  }

  async #fetchDefaultTtl(key: Uint8Array): Promise<number | undefined> {
    const { snapshot, timeoutMs } = this.#parts;
    return (await snapshot({ keys: [key], keysOnly: true }, timeoutMs([key]))).defaultTtlMs;
  }

  #buffer(write: TransactionWrite): void {
    const name = this.#admit(write.key);
    const before = this.#writes.get(name);
    this.#writes.set(name, combined(before && this.#effectOf(before), write));
  }

  /** A value whose expiry has passed only removes the old one. */
  #effectOf(write: TransactionWrite): TransactionWrite {
    if (!('value' in write) || typeof write.expiresAtMs !== 'number') return write;
    return write.expiresAtMs > this.#parts.clock.wallMs()
      ? write
      : { kind: 'delete', key: write.key };
  }

  async #read(key: Uint8Array, name: string): Promise<GetResult> {
    const known = this.#start.get(name);
    if (known !== undefined) {
      this.#observed(key, known, this.#start);
      return resultOf(key, { ...known, value: known.value && copyBytes(known.value) });
    }
    if (this.#group?.isOpen !== true) this.#group = new ReadGroup((keys) => this.#readGroup(keys));
    const at = this.#group.add(key);
    const results = await this.#group.result;
    const result = results?.[at] ?? (await this.#parts.get(key).catch(expected));
    if (result instanceof KvError) this.#explain(result);
    return this.#observed(key, result, this.#moment ?? results);
  }

  /** Returns undefined if each key needs a get of its own. */
  #readGroup(keys: readonly Uint8Array[]): Promise<KeyResults> | undefined {
    if (this.#moment !== undefined || keys.length < TOGETHER_KEYS) return undefined;
    return this.#parts.getTogether(keys);
  }

  /** Throws the error of a read, without naming a level that the caller did not choose. */
  #explain(error: unknown): never {
    const isRefused = error instanceof KvError && error.code === 'KV_LEVEL_NOT_HERE';
    if (!isRefused || this.#parts.isLevelGiven) throw error;
    const message = 'transaction() needs a namespace in serial mode';
    throw new KvError('KV_LEVEL_NOT_HERE', message, { cause: error });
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
    const { tag } = this.#parts;
    const refusal = tag && partitionRefusal(tag, key);
    if (refusal !== undefined) throw refusal;
    return key.toHex();
  }

  /** Returns the conflict, or an empty result if another call has applied the id. */
  async #commit(writes: readonly TransactionWrite[]): Promise<End<never> | undefined> {
    const { hasId } = this.#parts;
    this.#run.throwSlip();
    const ranges = conditionsOf(this.#ranges);
    const conditions = [...this.conditions.values(), ...ranges];
    // A single read is already linearizable, and so is one snapshot.
    const isValid = writes.length === 0 && this.#moments.size < 2;
    const mayUseSnapshot =
      writes.length === 0 && !hasId && this.#usesScopeScan && this.#moment === undefined;
    if (writes.length === 0 && !hasId) {
      if (isValid || conditions.length === 0) return undefined;
      const now = ranges.length > 0 ? FRESH : await this.#snapshot();
      if (now !== FRESH) return this.#conflictWith(now, conditions);
      // A commit locks nothing only within one partition.
      const partitions = new Set(conditions.map(({ key }) => partitionOf(key).toHex()));
      if (mayUseSnapshot && (partitions.size > 1 || this.#isTooLarge())) return 'in a snapshot';
    }
    if (this.#isTooLarge()) throw tooManyScanned();
    const end = await this.#send(this.#loopRun.commitOf({ conditions, writes }));
    if (isConflict(end) && mayUseSnapshot) return 'in a snapshot';
    if (isConflict(end)) return isValid ? undefined : end;
    if (end instanceof KvError) throw end;
    if (hasId && end.repeated === true) return { result: undefined };
    for (const [at, key] of appendedKeys(writes, end.version).entries())
      this.#appended[at]!.assign(key);
    return undefined;
  }

  /** Until an upgrade is finished, no node checks a range. The client's own scans then go unchecked. */
  async #send(commit: OptimisticCommit): Promise<Committed | KvError> {
    const end = await this.#parts.commit(commit).catch(expected);
    const isTooEarly =
      end instanceof KvError &&
      end.reason === 'unfinished-upgrade' &&
      end.outcome === 'not_applied';
    if (!isTooEarly || this.#usesScopeScan) return end;
    const conditions = commit.conditions.map((one): Condition =>
      one.kind === 'range' ? { kind: 'absent', key: rangeTurnKey(one) } : one,
    );
    return await this.#parts.commit({ ...commit, conditions }).catch(expected);
  }

  #conflictWith(now: Start, conditions: readonly Condition[]): KvError | undefined {
    this.next = now;
    return conditionsRefusal(conditions, (key) => {
      const { value, version } = now.get(key.toHex()) ?? {};
      return value && version && { value, version };
    });
  }
}

function tooManyScanned(): KvError {
  return badUsage(
    `a transaction that writes can read at most ${TRANSACTION_KEYS_MAX} keys: scan a smaller range, or set a limit`,
  );
}

function lifetimeOf(options: Expiry): Expiry {
  checkOptions(options, PUT_EXPIRY);
  const lifetime = {
    ttlMs: options.ttlMs ?? undefined,
    expiresAtMs: options.expiresAtMs ?? undefined,
  };
  const refusal = expiresAtRefusal(lifetime);
  if (refusal !== undefined) throw refusal;
  return lifetime;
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
  return write.kind === 'delete' ? undefined : copyBytes(write.value);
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
