import { KvError } from '../../core/errors.js';
import type { ClientRequest, ClientResult, SnapshotRequest } from '../../core/operations.js';
import type { OptimisticCommit } from '../../core/retry/optimistic-loop.js';
import type { PartitionSnapshot } from '../../core/snapshot.js';
import { firstKeyOf, type TransactionWrite } from '../../core/transaction.js';
import type { CallerAccess, MayWait } from '../../env/caller-access.js';
import { assert } from '../../stdx/assert.js';
import { onAbort } from '../../stdx/on-abort.js';
import { NEW_CONTENT, type Change, type Entry } from './key-draft.js';

// An empty level is the namespace's default.

export function readRequest(
  kind: 'get' | 'exists',
  namespace: string,
  key: Uint8Array,
): ClientRequest {
  return { kind, namespace, key, level: '', trace: false };
}

export function snapshotRequest(
  namespace: string,
  keys: readonly Uint8Array[],
  keysOnly: boolean,
): SnapshotRequest {
  return { kind: 'snapshot', namespace, key: keys[0]!, keys, keysOnly, level: '', trace: false };
}

/** Returns a put or delete without conditions, which `lww` mode accepts too. */
export function writeRequest(namespace: string, { key, entry }: Change): ClientRequest {
  if (entry === undefined)
    return { kind: 'delete', namespace, key, level: '', trace: false, version: undefined };
  return { namespace, level: '', trace: false, version: undefined, ...putOf(key, entry) };
}

export function transactRequest(namespace: string, transaction: OptimisticCommit): ClientRequest {
  return {
    kind: 'transact',
    namespace,
    key: firstKeyOf(transaction),
    level: '',
    trace: false,
    version: undefined,
    id: undefined,
    ...transaction,
  };
}

export function transactionWriteOf({ key, entry }: Change): TransactionWrite {
  if (entry === undefined) return { kind: 'delete', key };
  const { originMs = NEW_CONTENT } = entry;
  return originMs === NEW_CONTENT ? putOf(key, entry) : { originMs, ...putOf(key, entry) };
}

function putOf(key: Uint8Array, { stored, expiry }: Entry): TransactionWrite & { kind: 'put' } {
  const ttlMs = expiry.kind === 'after' ? expiry.ttlMs : undefined;
  const atMs = expiry.kind === 'at' ? expiry.atMs : undefined;
  const expiresAtMs = expiry.kind === 'never' ? 'never' : atMs;
  return { kind: 'put', key, value: stored, ttlMs, expiresAtMs };
}

/** When a request must end. */
interface RequestLimits {
  readonly remainingMs: number;
  readonly mayWait?: MayWait;
  /** If one of these aborts, the request is cancelled. */
  readonly signals?: Iterable<AbortSignal> | undefined;
}

export async function execute(
  access: CallerAccess,
  request: ClientRequest,
  { remainingMs, mayWait, signals = [] }: RequestLimits,
): Promise<ClientResult | KvError> {
  const { promise, resolve } = Promise.withResolvers<ClientResult | KvError>();
  const operation = access.execute(request, remainingMs, resolve);
  if (mayWait !== undefined) operation?.waitWhile(mayWait);
  const stops = Array.from(signals, (signal) => onAbort(signal, () => operation?.cancel()));
  const result = await promise;
  for (const stop of stops) stop();
  return result;
}

/** Returns the snapshot in the result of a `snapshot` request. */
export function snapshotIn(result: ClientResult | KvError): PartitionSnapshot | KvError {
  if (result instanceof KvError) return result;
  assert(result.kind === 'read' && result.snapshot !== undefined, 'the result has a snapshot');
  return result.snapshot;
}

export function wrongMode(what: string, namespace: string, mode: string): KvError {
  return new KvError(
    'KV_WRONG_MODE',
    `${what} needs a namespace in serial mode, but ${namespace} is in ${mode} mode; point --redis-namespace at a serial namespace`,
  );
}
