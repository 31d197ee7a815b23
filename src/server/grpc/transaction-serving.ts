import { getRandomValues } from 'node:crypto';
import type { BinaryReader } from '@bufbuild/protobuf/wire';
import type { UntypedServiceImplementation } from '@grpc/grpc-js';
import { badUsage, expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { DEFAULT_NAMESPACE } from '../../core/metadata/namespaces.js';
import {
  spansPartitions,
  type ClientRequest,
  type ClientResult,
  type SnapshotRequest,
  type TransactRequest,
} from '../../core/operations.js';
import { byKey, rangeOfFilter, rangeTurnKey } from '../../core/range-condition.js';
import { claimAfter, isConflict, turnQuery } from '../../core/retry/optimistic-loop.js';
import { cursorAfter, decodeCursor } from '../../core/scan/scan-cursor.js';
import { checkedFilter } from '../../core/scan/scan-filter.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import { authorize } from '../../core/security/authorize.js';
import type { Caller } from '../../core/security/caller.js';
import { unchangedSince, type PartitionSnapshot } from '../../core/snapshot.js';
import type { Condition } from '../../core/transaction.js';
import { Run } from '../../generated/kv/peer/v1/run.js';
import * as wire from '../../generated/kv/v1/kv.js';
import { FieldBudget } from '../../rpc/wire/field-budget.js';
import {
  encodeTransaction,
  snapshotToMessage,
  transactionFromMessage,
  versionOf,
  writeResponse,
} from '../../rpc/wire/mode-message.js';
import { versionToBytes } from '../../rpc/wire/version-bytes.js';
import { assert } from '../../stdx/assert.js';
import { byteText } from '../../stdx/byte-text.js';
import { concatBytes, equalBytes, utf8Encode } from '../../stdx/bytes.js';
import type { DataServiceEnv } from './data-service-env.js';
import { executeAuthorized } from './execute-authorized.js';
import { unary } from './unary-handler.js';

const EMPTY = new Uint8Array(0);
const ANY_AGE = { newerThanMs: undefined, olderThanMs: undefined };
/** Ends the snapshot of a client that has gone. Every read renews it. */
const LEASE_MS = 30_000;

/** Serves `ReadKeys`, `ReadRange` and `Commit`, by the rules of the library's `transaction()`. */
export function transactionHandlers(env: DataServiceEnv): UntypedServiceImplementation {
  const handler = <Q extends Addressed, R>(serve: (call: RunCall, request: Q) => Promise<R>) =>
    unary(
      env,
      async (request: Q, remainingMs, { caller }) =>
        await serve(new RunCall(env, request, { caller, remainingMs }), request),
    );
  return {
    readKeys: handler((call, request: wire.ReadKeysRequest) => call.readKeys(request)),
    readRange: handler((call, request: wire.ReadRangeRequest) => call.readRange(request)),
    commit: handler((call, request: wire.CommitRequest) => call.commit(request)),
  };
}

type Addressed = Pick<wire.CommitRequest, 'namespace' | 'token'>;

/** One call in a run of a client's function. The run's state is in the token, so any server can take the next. */
class RunCall {
  readonly #env: DataServiceEnv;
  readonly #caller: Caller;
  readonly #namespace: string;
  readonly #deadlineMs: number;
  #run: Run;

  constructor(
    env: DataServiceEnv,
    { namespace, token }: Addressed,
    { caller, remainingMs }: { readonly caller: Caller; readonly remainingMs: number },
  ) {
    this.#env = env;
    this.#caller = caller;
    this.#namespace = namespace || DEFAULT_NAMESPACE.name;
    this.#deadlineMs = env.clock.monotonicMs() + remainingMs;
    this.#run = decoded(Run, token);
  }

  async readKeys({ keys }: wire.ReadKeysRequest): Promise<wire.ReadKeysResponse> {
    const entries = await this.#read(keys);
    return { token: this.#tokenOf(this.#run), entries };
  }

  /** The condition covers exactly the page, so that keys beyond it may change. */
  async readRange(request: wire.ReadRangeRequest): Promise<wire.ReadRangeResponse> {
    const filter = checkedFilter({ ...request, tag: EMPTY, ...ANY_AGE });
    if (filter.tag.length === 0)
      throw badUsage('a scan in a transaction needs a hash tag: give its prefix a {tag}');
    await this.#read([]);
    const { snapshot } = this.#run;
    const pageSize = request.limit || SCAN_LIMITS.partitionRecords;
    const level = snapshot === undefined ? 'serial' : '';
    const place = { namespace: this.#namespace, level, snapshot, cursor: request.cursor };
    const scan = { ...filter, ...place, pageSize, keysOnly: false };
    const page = await this.#env.facade.scan(scan, this.#leftMs(), this.#caller);
    const last = page.entries.at(-1);
    const isCut = last !== undefined && (page.cursor !== '' || page.entries.length === pageSize);
    const cursor = isCut ? cursorAfter(page.startCursor, last.key) : page.cursor;
    const [near, far] = request.reverse ? (['to', 'from'] as const) : (['from', 'to'] as const);
    const bounds = { ...filter };
    if (request.cursor !== '') bounds[near] = decodeCursor(request.cursor).key;
    if (cursor !== '') bounds[far] = decodeCursor(cursor).key;
    this.#note([{ kind: 'range', ...rangeOfFilter(bounds), keys: page.entries.toSorted(byKey) }]);
    const entries = page.entries.map((entry) => ({
      ...entry,
      version: versionToBytes(entry.version),
      siblings: undefined,
    }));
    return { token: this.#tokenOf(this.#run), entries, cursor };
  }

  async commit({ writes, id }: wire.CommitRequest): Promise<wire.CommitResponse> {
    const { version, conditions, reads, turn, snapshot } = this.#run;
    if (version.length === 0)
      throw badUsage('a commit needs a token: call ReadKeys first, without keys if you read none');
    const refusal = authorize(this.#caller, 'read', this.#namespace);
    if (snapshot !== undefined && refusal === undefined)
      void this.#lease('close', snapshot).catch(expected);
    const request: TransactRequest = {
      ...{ kind: 'transact', namespace: this.#namespace, level: '', trace: false },
      version: versionOf(version),
      ...transactionFromMessage({
        conditions: decoded(wire.Transaction, conditions).conditions,
        writes,
        id,
        idKey: id === undefined ? undefined : utf8Encode(id),
        turn: reads > 0 ? turn?.age : undefined,
        optimistic: true,
        // An earlier copy may still be on its way, and must not apply beside the next run.
        retry: true,
      }),
    };
    const isValid = writes.length === 0 && (reads < 2 || snapshot !== undefined);
    const done = { runAgain: false, token: EMPTY };
    if (writes.length === 0 && id === undefined && request.turn === undefined) {
      if (isValid) return done;
      if (!hasRange(request))
        return (await this.#isUnchanged(request.conditions)) ? done : this.#again(request);
      // A commit locks nothing only within one partition, and a reader cannot send one.
      if (spansPartitions(request) || authorize(this.#caller, 'write', this.#namespace))
        return this.#again(request);
    }
    const end = await this.#execute(request);
    if (!(end instanceof KvError)) {
      // Without an id, the only repeat is that of this very commit.
      const own = id === undefined ? { ...end, repeated: false } : end;
      return { ...done, result: writeResponse(own, request) };
    }
    if (isConflict(end) && end.isFinal !== false) return isValid ? done : this.#again(request, end);
    // Another call with the id has ruled out this version. The id keeps the next run from applying twice.
    if (end.code === 'KV_SUPERSEDED' && id !== undefined) return this.#again(request, end);
    throw end;
  }

  /** Plans the next run. One that writes takes a turn, and one that only reads locks nothing. */
  #again(commit: TransactRequest, refusal?: KvError): wire.CommitResponse {
    const { conflicts, firstReadMs, turn: last, version } = this.#run;
    const known = distinct(
      commit.conditions.map((one) => (one.kind === 'range' ? rangeTurnKey(one) : one.key)),
    );
    let next: Run = { ...Run.decode(EMPTY), version, conflicts: conflicts + 1, known };
    if (commit.writes.length > 0 && refusal !== undefined && known.length > 0) {
      const neededMs = Math.max(0, this.#env.clock.wallMs() - firstReadMs);
      const ended = { commit, neededMs, holdMs: last?.holdMs, grantedMs: last && firstReadMs };
      const claim = claimAfter(refusal, ended, versionOf(last?.age ?? version));
      const { keys, turn } = turnQuery(known, claim);
      next = { ...next, known: keys, turn: { ...turn, age: versionToBytes(turn.age) } };
    } else if (commit.writes.length === 0 && (conflicts > 0 || hasRange(commit)))
      next = { ...next, known: [], snapshot: '' };
    return { runAgain: true, token: this.#tokenOf(next, refusal?.supersededBy) };
  }

  /** The first read of a run opens its snapshot, or reads the known keys too, with its turn. */
  async #read(wanted: readonly Uint8Array[]): Promise<wire.ReadKey[]> {
    const { known, turn, snapshot } = this.#run;
    const token = snapshot === '' ? await this.#lease('open', '') : snapshot;
    this.#run = { ...this.#run, known: [], snapshot: token };
    const keys = distinct([...known, ...wanted]);
    if (keys.length === 0) return [];
    const taken = turn && known.length > 0 ? { ...turn, age: versionOf(turn.age) } : undefined;
    const read = await this.#snapshot({ keys, keysOnly: false, token, turn: taken });
    if (read instanceof KvError) {
      // The known keys may not fit one read, although they fit a commit.
      if (known.length > 0 && (read.code === 'KV_VALUE_TOO_LARGE' || read.code === 'KV_USAGE'))
        return await this.#read(wanted);
      throw read;
    }
    this.#note(keys.map((key, at) => unchangedSince(key, read.entries[at]!)));
    return snapshotToMessage(read).entries.map((state, at) => ({ key: keys[at]!, state }));
  }

  #note(conditions: readonly Condition[]): void {
    const run = this.#run;
    this.#run = {
      ...run,
      conditions: concatBytes(run.conditions, encodeTransaction({ conditions, writes: [] })),
      reads: run.reads + 1,
      firstReadMs: run.firstReadMs || Math.floor(this.#env.clock.wallMs()),
    };
  }

  async #isUnchanged(conditions: readonly Condition[]): Promise<boolean> {
    const keys = conditions.map(({ key }) => key);
    const read = await this.#snapshot({ keys, keysOnly: true });
    // Too many keys need an open snapshot.
    if (read instanceof KvError && read.code === 'KV_USAGE') return false;
    if (read instanceof KvError) throw read;
    const now = keys.map((key, at) => unchangedSince(key, read.entries[at]!));
    return equalBytes(encodeTransaction({ conditions: now, writes: [] }), this.#run.conditions);
  }

  async #snapshot(
    query: Pick<SnapshotRequest, 'keys' | 'keysOnly' | 'token' | 'turn'>,
  ): Promise<PartitionSnapshot | KvError> {
    const common = { namespace: this.#namespace, key: query.keys[0]!, level: '', trace: false };
    const end = await this.#execute({ kind: 'snapshot', ...common, ...query });
    if (end instanceof KvError) return end;
    assert(end.kind === 'read' && end.snapshot !== undefined, 'a read of keys returns them');
    return end.snapshot;
  }

  #execute(request: ClientRequest): Promise<ClientResult | KvError> {
    const context = { caller: this.#caller, remainingMs: this.#leftMs() };
    const { unreadMs } = this.#env.listener.pauses;
    return new Promise((done) => {
      executeAuthorized(this.#env, { request, context, protocol: 'unary', unreadMs }, done);
    });
  }

  async #lease(action: 'open' | 'close', token: string): Promise<string> {
    const request = { action, namespace: this.#namespace, token, leaseMs: LEASE_MS };
    return (await this.#env.facade.lease(request, this.#leftMs(), this.#caller)).token;
  }

  /** Gives the run a new request id. It rises, because an id's refusal also rules out its lower versions. */
  #tokenOf(
    run: Run,
    above = run.version.length > 0 ? versionOf(run.version) : undefined,
  ): Uint8Array {
    const [writerHi = 0, writerLo = 0] = getRandomValues(new Uint32Array(2));
    const ms = Math.max(Math.floor(this.#env.clock.wallMs()), (above?.ms ?? 0) + 1);
    const version = versionToBytes({ ms, logical: 0, writerHi, writerLo });
    return Run.encode({ ...run, version }).finish();
  }

  #leftMs(): number {
    return this.#deadlineMs - this.#env.clock.monotonicMs();
  }
}

function hasRange({ conditions }: TransactRequest): boolean {
  return conditions.some(({ kind }) => kind === 'range');
}

function distinct(keys: readonly Uint8Array[]): Uint8Array[] {
  return [...new Map(keys.map((key) => [byteText(key), key])).values()];
}

/** @throws KvError KV_USAGE */
function decoded<T>(type: { decode(input: BinaryReader): T }, bytes: Uint8Array): T {
  try {
    return type.decode(new FieldBudget(LIMITS.transactionFields).readerOf(bytes));
  } catch (cause) {
    throw badUsage('the token is damaged, or its run has read too many keys', { cause });
  }
}
