import { canonicalLevel } from '../../core/consistency-level.js';
import { badUsage, KvError, type ErrorCode } from '../../core/errors.js';
import type { ClientRequest, SnapshotRequest, TransactRequest } from '../../core/operations.js';
import type { OptimisticCommit } from '../../core/retry/optimistic-loop.js';
import { keyRefusal, valueRefusal } from '../../core/size-refusals.js';
import {
  firstKeyOf,
  transactionRefusal,
  type Transaction,
  type TransactionWrite,
} from '../../core/transaction.js';
import { expiresAtRefusal, ttlRefusal, type Lifetime } from '../../core/version/time-to-live.js';
import type { Clock } from '../../env/clock.js';
import { fromHex, utf8Encode } from '../../stdx/bytes.js';
import type { PutOptions, TransactOptions, WithContextText } from '../options.js';
import { bytesOf } from './arguments.js';
import type { Defaults, DeleteRequest, PutRequest } from './key-requests.js';
import { conditionsIn } from './transaction-input.js';

/** Longer than any context, and short enough to fit a frame beside the largest value. */
const CONTEXT_BYTES_MAX = 48 * 1024;

/** Completes a put or delete. With a condition or an id, it becomes a transaction. */
export function writeRequest(
  request: PutRequest | DeleteRequest,
  options: WithContextText<PutOptions>,
): ClientRequest {
  const conditions = conditionsIn(request.key, options);
  request.context = contextOf(options.context ?? undefined);
  if (conditions.length === 0 && typeof options.id !== 'string') return request;
  if (request.context !== undefined)
    throw badUsage(
      'a context is for siblings mode, conditions and ids are for serial mode: use only one',
    );
  return transactRequest({ conditions, writes: [writeIn(request)] }, options, request);
}

function writeIn(request: PutRequest | DeleteRequest): TransactionWrite {
  if (request.kind === 'delete') return { kind: request.kind, key: request.key };
  const { kind, key, value, ttlMs, expiresAtMs } = request;
  return { kind, key, value, ttlMs, expiresAtMs };
}

/** Builds the request for a transaction. */
export function transactRequest(
  transaction: Transaction,
  options: TransactOptions,
  defaults: Defaults,
): TransactRequest {
  const ttlMs = options.ttlMs ?? undefined;
  return {
    kind: 'transact',
    key: firstKeyOf(transaction),
    namespace: options.namespace ?? defaults.namespace ?? 'default',
    level: canonicalLevel(options.level ?? defaults.level ?? ''),
    trace: options.trace ?? false,
    version: undefined,
    id: options.id ?? undefined,
    conditions: transaction.conditions,
    writes: transaction.writes.map((write) =>
      ttlMs === undefined || write.kind === 'delete' || hasExpiry(write)
        ? write
        : { ...write, ttlMs: write.ttlMs ?? ttlMs },
    ),
  };
}

/** Makes a request the commit of `transaction()`. Its attempts may use other keys, so none can keep the id. */
export function commitRequest(
  request: TransactRequest,
  { turn, isOptimistic }: OptimisticCommit,
  tag: Uint8Array | undefined,
): TransactRequest {
  const anchorKey = request.id === undefined ? undefined : (tag ?? utf8Encode(request.id));
  const { conditions, writes } = request;
  const key = firstKeyOf({ conditions, writes, anchorKey });
  return { ...request, key, anchorKey, turn, isOptimistic };
}

export interface SnapshotQuery extends Pick<
  SnapshotRequest,
  'keys' | 'turn' | 'token' | 'allowsFailures'
> {
  readonly keysOnly?: boolean;
}

export function snapshotRequest(
  { keys, turn, keysOnly = false, ...rest }: SnapshotQuery,
  options: TransactOptions,
  defaults: Defaults,
): SnapshotRequest {
  const namespace = options.namespace ?? defaults.namespace ?? 'default';
  const level = canonicalLevel(options.level ?? defaults.level ?? '');
  return {
    kind: 'snapshot',
    namespace,
    key: keys[0]!,
    keys,
    keysOnly,
    turn,
    ...rest,
    level,
    trace: false,
  };
}

function hasExpiry({ expiresAtMs }: Lifetime): boolean {
  return expiresAtMs !== undefined;
}

/** Returns the error for a request that no cluster would accept. */
export function requestRefusal(request: ClientRequest, clock: Clock): KvError | undefined {
  if (request.kind === 'put')
    return expiryRefusal(request, clock) ?? keyRefusal(request.key) ?? valueRefusal(request.value);
  if (request.kind !== 'transact') return keyRefusal(request.key);
  let refusal = transactionRefusal(request);
  for (const write of request.writes)
    if (write.kind !== 'delete') refusal ??= expiryRefusal(write, clock);
  return refusal;
}

/** Returns the error for a call whose caller has used up its time, so that `timeoutMs` is 0 or less. */
export function noTimeLeft(code: ErrorCode): KvError {
  return new KvError(code, 'timed out before anything was sent, because timeoutMs is not above 0');
}

function expiryRefusal(lifetime: Lifetime, clock: Clock): KvError | undefined {
  const { ttlMs, expiresAtMs } = lifetime;
  if (ttlMs === undefined || expiresAtMs !== undefined) return expiresAtRefusal(lifetime);
  return ttlRefusal(ttlMs, clock.wallMs());
}

/** Parses the text that `String(context)` gives, or the hex digits that the CLI prints. */
function parseContext(text: string): Uint8Array | undefined {
  if (!text.includes(',')) return fromHex(text);
  const bytes = Uint8Array.from(text.split(','), Number);
  return String(bytes) === text ? bytes : undefined;
}

function contextOf(given: Uint8Array | string | undefined): Uint8Array | undefined {
  if (given === undefined) return undefined;
  const bytes = typeof given === 'string' ? parseContext(given) : bytesOf('context', given);
  if (bytes !== undefined && bytes.length > 0 && bytes.length <= CONTEXT_BYTES_MAX) return bytes;
  throw new KvError(
    'KV_CONTEXT_INVALID',
    'the context is malformed: read the key and pass its context unchanged',
  );
}
