import { equalBytes } from '../stdx/bytes.js';
import type { DirectPart, DirectReply, Fallback, IndirectReason } from './direct.js';
import { KvError } from './errors.js';
import { LIMITS } from './limits.js';
import { partitionOf } from './ring/token.js';
import type { RoutedCaller } from './security/routed-caller.js';
import { snapshotBytes, type PartitionSnapshot } from './snapshot.js';
import { transactionBytes, type Transaction } from './transaction.js';
import type { Lifetime } from './version/time-to-live.js';
import type { Version } from './version/version.js';
import type { TraceView } from './views/trace-views.js';

/** A client operation, which any node can coordinate. */
export type ClientRequest =
  | ({ readonly kind: 'get' } & ClientRead)
  | ({ readonly kind: 'exists' } & ClientRead)
  | SnapshotRequest
  | ({ readonly kind: 'put'; readonly value: Uint8Array } & Lifetime & PlainWrite)
  | ({ readonly kind: 'delete' } & PlainWrite)
  | TransactRequest;

/** Only for a connection that `servesDirect`. A request has at most one of these fields. */
interface DirectFields {
  readonly direct?: DirectPart | undefined;
  readonly fallback?: Fallback | undefined;
}

/** A linearizable read of several keys. `key` is the first, which routes it. */
export interface SnapshotRequest extends DirectFields {
  readonly kind: 'snapshot';
  readonly namespace: string;
  readonly key: Uint8Array;
  readonly keys: readonly Uint8Array[];
  readonly keysOnly: boolean;
  /** Reads in this open snapshot. It cannot be combined with a turn. */
  readonly token?: string | undefined;
  /** A key that cannot be read gets an error of its own, unless all keys fail. */
  readonly allowsFailures?: boolean | undefined;
  readonly turn?: Turn | undefined;
  readonly level: string;
  readonly trace: boolean;
  readonly caller?: RoutedCaller | undefined;
}

/** Makes a snapshot wait for its keys, and keep other writers waiting until a `transact` names it. */
export interface Turn {
  /** Its name. Requests with one name and the same keys are copies of one call. See `serial/turn-age.ts`. */
  readonly age: Version;
  /** The longest that it keeps others waiting. With 0, it reserves nothing. */
  readonly holdMs: number;
  /** Only the first so many keys are reserved for this turn alone. Other turns may share the rest. The default is all. */
  readonly reserved?: number | undefined;
}

/** A conditional write, addition or transaction. `key` is its first key, which routes it. */
export interface TransactRequest extends ClientWrite, Transaction {
  readonly kind: 'transact';
  /** An id chosen by the user, which identifies the request in its namespace for 24 hours. */
  readonly id: string | undefined;
  /** An earlier attempt had an unknown outcome, so even a refusal is stored under the id. */
  readonly isRetry?: boolean | undefined;
  /**
   * The id stands for a function whose attempts may differ, and offers this key's partition as its
   * anchor. A failed condition, or a commit without writes, does not use it up.
   */
  readonly anchorKey?: Uint8Array | undefined;
  /** The age of the snapshot's turn, which this request ends. */
  readonly turn?: Version | undefined;
  /** The caller runs again whichever condition fails, so the node may report any that has failed. */
  readonly isOptimistic?: boolean | undefined;
  /** An earlier attempt has met a line of waiters. This is not sent; see `attemptMsOf`. */
  readonly waitsInLine?: boolean | undefined;
}

/** A get or exists. */
export type KeyRead = Extract<ClientRequest, { readonly kind: 'get' | 'exists' }>;

/** The fields of a read of one key. Its result has an etag if it has `maxStaleMs` or `etag`. */
interface ClientRead extends DirectFields {
  readonly namespace: string;
  readonly key: Uint8Array;
  readonly level: string;
  readonly trace: boolean;
  readonly caller?: RoutedCaller | undefined;
  /** A cache may answer with what the same level returned up to this long ago. */
  readonly maxStaleMs?: number | undefined;
  /** Identifies a copy that the caller holds. Empty if it has none. */
  readonly etag?: Uint8Array | undefined;
}

/** A put or delete. */
interface PlainWrite extends ClientWrite {
  /** `siblings` only: the context of a read. The write replaces the values that the read saw. */
  readonly context?: Uint8Array | undefined;
}

/** The fields common to all writes. */
interface ClientWrite extends DirectFields {
  readonly namespace: string;
  readonly key: Uint8Array;
  readonly level: string;
  readonly trace: boolean;
  /** Set only by a router: the client for whom it sends the request. */
  readonly caller?: RoutedCaller | undefined;
  /**
   * The version chosen by the operation's originator. Only the originator may restamp, so a
   * coordinator replies KV_SUPERSEDED if the key has a newer version. Undefined makes the
   * coordinator the originator (plain unary callers).
   *
   * In `serial` and `siblings` namespaces the cluster chooses the version. This field is then the
   * request id: it is unique, equal in every retry, and holds the time of the first attempt.
   */
  readonly version: Version | undefined;
}

/** The coordinator's response to a successful operation. */
export type ClientResult =
  | {
      readonly kind: 'read';
      readonly found: boolean;
      /** Absent for `exists` and when not found. */
      readonly value: Uint8Array | undefined;
      /** Version of the winning record or tombstone. */
      readonly version: Version | undefined;
      readonly expiresAtMs: number | undefined;
      /**
       * `siblings` only: the live values of a `get`, oldest first. `value`, `version` and
       * `expiresAtMs` describe the last one.
       */
      readonly siblings?: readonly Sibling[] | undefined;
      /** `siblings` only: the opaque context, which is never empty, even if nothing was found. */
      readonly context?: Uint8Array | undefined;
      /** The whole result of a `snapshot`, which leaves the fields of a single key empty. */
      readonly snapshot?: PartitionSnapshot | undefined;
      /** `lww` only, on request: identifies this value, or the absence of one. */
      readonly etag?: Uint8Array | undefined;
      /** The request's etag is still current, so `value` is left out. */
      readonly notModified?: boolean | undefined;
      /** With an etag: the age of the cached copy that answered, or 0. */
      readonly ageMs?: number | undefined;
      /** With an etag: how long the value has left to live, if it expires. */
      readonly lifeMs?: number | undefined;
      /** The key has so many reads that clients should share them, and spread them over more nodes. */
      readonly isHot?: true | undefined;
      /** Set in the reply to a direct part. */
      readonly direct?: DirectReply | undefined;
      readonly coordinator: string;
      readonly tookMs: number;
      readonly trace: TraceView | undefined;
    }
  | {
      readonly kind: 'written';
      /** The acknowledged version. In `lww` it equals the requested version, if there was one. */
      readonly version: Version;
      /**
       * `lww` only: the write was merged with a concurrent write of a hot key. It is ordered just
       * before that write, which has this higher version, and `acks` are those of that write.
       */
      readonly overwrittenBy?: Version | undefined;
      /** `lww` only: the write shared a flight with others, whether it was stored or merged. */
      readonly isHot?: true | undefined;
      /** Names of the replicas that had acknowledged when the response was sent. */
      readonly acks: readonly string[];
      readonly coordinator: string;
      readonly tookMs: number;
      /** Warnings for stderr, such as fewer members than the replication factor. */
      readonly warnings: readonly string[];
      /** The code of each warning. Absent if there is none. */
      readonly warningCodes?: readonly string[] | undefined;
      /** `siblings` only: the context for the next write, if this one left no other sibling. */
      readonly context?: Uint8Array | undefined;
      /** `serial` only: the counter after each addition, in the order of the writes. */
      readonly sums?: readonly bigint[] | undefined;
      /** `serial` only: true if another call had already applied the id, and this is the first result. */
      readonly repeated?: boolean | undefined;
      /** `serial` only: when the user's id is forgotten, in ms since the Unix epoch. */
      readonly idExpiresAtMs?: number | undefined;
      /** Set in the reply to a direct part. */
      readonly direct?: DirectReply | undefined;
      readonly trace: TraceView | undefined;
    };

/** Whether the result is that of the direct part which counts for its whole operation. */
export function isCountedPart({ direct }: ClientRequest, result: ClientResult | KvError): boolean {
  if (direct?.role !== 'counted' || result instanceof KvError) return false;
  return result.direct?.declined === undefined;
}

/** Builds the reply to a direct part that is not served, whatever its kind. */
export function declinedResult(
  declined: IndirectReason,
  { needed = 0, nowMs = 0 } = {},
): ClientResult {
  return {
    kind: 'read',
    found: false,
    value: undefined,
    version: undefined,
    expiresAtMs: undefined,
    coordinator: '',
    tookMs: 0,
    trace: undefined,
    direct: { declined, checksum: 0, needed, nowMs, stalledMs: 0 },
  };
}

/** Something that the caller of a successful write should know. */
export interface WriteWarning {
  readonly code: 'KV_FEWER_COPIES' | 'KV_HINTED_ONLY' | 'KV_SIBLINGS';
  readonly message: string;
}

/** Adds a write's warnings to its result. Most writes have none, and keep their shape. */
export function withWarnings(
  result: Extract<ClientResult, { readonly kind: 'written' }>,
  warnings: readonly WriteWarning[],
): typeof result {
  if (warnings.length === 0) return result;
  const warningCodes = warnings.map(({ code }) => code);
  return Object.assign(result, { warnings: warnings.map(({ message }) => message), warningCodes });
}

/** One of the concurrent values of a key. */
export interface Sibling {
  readonly value: Uint8Array;
  /** The dot of the write. */
  readonly version: Version;
  readonly expiresAtMs: number | undefined;
}

/** A request that may change data. */
export type WriteRequest = Exclude<ClientRequest, { readonly kind: 'get' | 'exists' | 'snapshot' }>;

/** Whether a request has fields that need the feature `snapshots`. */
export function needsSnapshots({ token, allowsFailures }: SnapshotRequest): boolean {
  return token !== undefined || allowsFailures === true;
}

/** Whether the request may change data. */
export function isWrite(request: ClientRequest): request is WriteRequest {
  return request.kind !== 'get' && request.kind !== 'exists' && request.kind !== 'snapshot';
}

/** The keys for which the default timeout is enough, and the time for each further one. */
const KEYS_IN_TIMEOUT = 128;
const MS_PER_KEY = 4;

/** Whether a request has keys in several partitions. */
export function spansPartitions(request: ClientRequest): boolean {
  if (request.kind !== 'transact' && request.kind !== 'snapshot') return false;
  const own = partitionOf(request.key);
  const isOther = (key: Uint8Array): boolean =>
    key !== request.key && !equalBytes(partitionOf(key), own);
  if (request.kind === 'snapshot') return request.keys.some(isOther);
  const { conditions, writes, anchorKey = request.key } = request;
  return (
    isOther(anchorKey) ||
    conditions.some(({ key }) => isOther(key)) ||
    writes.some(({ key }) => isOther(key))
  );
}

/** Returns what a default timeout grows by, because each partition of a request takes its own steps. */
export function transactionMs(request: ClientRequest): number {
  if (request.kind !== 'transact' && request.kind !== 'snapshot') return 0;
  const count =
    request.kind === 'snapshot'
      ? request.keys.length
      : request.conditions.length + request.writes.length;
  return count > KEYS_IN_TIMEOUT && spansPartitions(request)
    ? MS_PER_KEY * (count - KEYS_IN_TIMEOUT)
    : 0;
}

/**
 * Returns the most time that one node gets for a request, so that another can still serve it. A call
 * that waits in a line gets all its time, because it would otherwise lose its place. A transaction across
 * partitions would lose its locks too, and its coordinator gives up early if replicas do not answer.
 */
export function attemptMsOf(request: ClientRequest): number {
  const isTurn = request.kind === 'snapshot' && request.turn !== undefined;
  if (isTurn || (request.kind === 'transact' && request.waitsInLine === true)) return Infinity;
  const isAcross = request.kind === 'transact' && spansPartitions(request);
  return (isAcross ? LIMITS.clientTotalMs : LIMITS.requestMs) + transactionMs(request);
}

/**
 * Whether a request waits for a turn, or ends one. No limit on concurrent calls may count it: it waits
 * without loading the nodes, and a commit must not queue behind the calls that wait for it.
 */
export function hasTurn(request: ClientRequest): boolean {
  return (request.kind === 'snapshot' || request.kind === 'transact') && request.turn !== undefined;
}

/** Whether a server shows its client that it is busy while it runs this request. */
export function mayWaitForLocks({ kind }: ClientRequest): boolean {
  return kind === 'transact' || kind === 'snapshot';
}

/** Counts the bytes of a request's keys, values and context. */
export function payloadBytes(request: ClientRequest): number {
  if (request.kind === 'snapshot')
    return request.keys.reduce((sum, key) => sum + key.length, request.token?.length ?? 0);
  if (!isWrite(request)) return request.key.length + (request.etag?.length ?? 0);
  if (request.kind === 'transact')
    return transactionBytes(request) + (request.anchorKey?.length ?? 0);
  const valueBytes = request.kind === 'put' ? request.value.length : 0;
  return request.key.length + valueBytes + (request.context?.length ?? 0);
}

/** Counts the bytes of the values in a result. Returns undefined if it has none. */
export function resultValueBytes(result: ClientResult): number | undefined {
  if (result.kind !== 'read') return undefined;
  if (result.snapshot !== undefined) return snapshotBytes(result.snapshot);
  return result.siblings?.reduce((sum, { value }) => sum + value.length, 0) ?? result.value?.length;
}

/** Adds the etag to a result, and leaves out the value if the caller holds the same etag. */
export function withEtag(
  result: Extract<ClientResult, { readonly kind: 'read' }>,
  etag: Uint8Array,
  held: Uint8Array | undefined,
): Extract<ClientResult, { readonly kind: 'read' }> {
  const notModified = held !== undefined && equalBytes(held, etag);
  return { ...result, etag, notModified, value: notModified ? undefined : result.value };
}

/** Marks the error as not retryable if a second call could apply the same transaction again. */
export function errorForCaller(request: ClientRequest, error: KvError): KvError {
  if (request.kind !== 'transact' || error.outcome !== 'unknown') return error;
  if ((request.id ?? request.version) !== undefined || request.writes.length === 0) return error;
  const { code, message, brief, outcome, replicas, hints } = error;
  const unsafeRetry = 'Read the keys before you repeat the write; with an id, a retry is safe.';
  return new KvError(code, message, { brief, outcome, replicas, hints, unsafeRetry, cause: error });
}
