import type { handleUnaryCall, sendUnaryData, ServerUnaryCall } from '@grpc/grpc-js';
import { canonicalLevel } from '../../core/consistency-level.js';
import { asKvError, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  transactionMs,
  errorForCaller,
  isWrite,
  type ClientRequest,
  type ClientResult,
} from '../../core/operations.js';
import type { Version } from '../../core/version/version.js';
import {
  KvService,
  type DeleteRequest,
  type GetManyRequest,
  type GetRequest,
  type PutRequest,
  type ReadResponse,
  type Snapshot,
  type TransactRequest,
} from '../../generated/kv/v1/kv.js';
import {
  siblingsToMessage,
  snapshotToMessage,
  transactionFromMessage,
  versionOf,
  writeResponse,
} from '../../rpc/wire/mode-message.js';
import { versionToBytes } from '../../rpc/wire/version-bytes.js';
import { encodeScanResponse } from '../../rpc/wire/scan-message.js';
import { assert } from '../../stdx/assert.js';
import { remainingOf } from './call-deadline.js';
import type { DataServiceEnv } from './data-service-env.js';
import { executeAuthorized } from './execute-authorized.js';
import { failure } from './failure.js';
import type { PageBudget } from './page-budget.js';
import { rawMethod } from './raw-method.js';
import { pageHandlers } from './scan-serving.js';
import type { FrameServerCall } from './serving-stream.js';
import type { Sessions } from './sessions.js';
import { leaseHandler } from './snapshot-serving.js';
import { transactionHandlers } from './transaction-serving.js';

/** Serves kv.v1.Kv on the listener. */
export function addKvService(env: DataServiceEnv, sessions: Sessions, budget: PageBudget): void {
  env.listener.server.addService(
    {
      ...KvService,
      session: rawMethod(KvService.session),
      scan: { ...KvService.scan, responseSerialize: encodeScanResponse },
    },
    {
      session: (call: FrameServerCall) => sessions.serve(call),
      get: unary(env, (message: GetRequest) => readRequest('get', message), readResponse),
      exists: unary(env, (message: GetRequest) => readRequest('exists', message), readResponse),
      put: unary(env, putRequest, writeResponse),
      delete: unary(env, deleteRequest, writeResponse),
      transact: unary(env, transactRequest, writeResponse),
      getMany: unary(env, getManyRequest, getManyResponse),
      openSnapshot: leaseHandler(env, 'open'),
      renewSnapshot: leaseHandler(env, 'renew'),
      closeSnapshot: leaseHandler(env, 'close'),
      ...transactionHandlers(env),
      ...pageHandlers(env, budget),
    },
  );
}

function unary<Q extends { readonly namespace: string; readonly level?: string }, R>(
  env: DataServiceEnv,
  requestOf: (message: Q) => ClientRequest,
  responseOf: (result: ClientResult, request: ClientRequest) => R,
): handleUnaryCall<Q, R> {
  return (call: ServerUnaryCall<Q, R>, callback: sendUnaryData<R>) => {
    try {
      const level = canonicalLevel(call.request.level ?? '');
      const request = requestOf(Object.assign(call.request, { level }));
      const remainingMs = remainingOf(
        call,
        env.clock.wallMs(),
        LIMITS.requestMs + transactionMs(request),
      );
      const { caller } = env.identify(call);
      // A router would otherwise keep retrying, and could restamp over the caller's next write.
      const cancellation =
        env.facade.router !== undefined && isWrite(request) ? cancellationOf(call) : undefined;
      const context = { caller, remainingMs, signal: cancellation?.signal };
      const { unreadMs } = env.listener.pauses;
      executeAuthorized(env, { request, context, protocol: 'unary', unreadMs }, (result) => {
        cancellation?.stopListening();
        if (result instanceof KvError) callback(failure(errorForCaller(request, result)));
        else callback(null, responseOf(result, request));
      });
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      callback(failure(asKvError(error)));
    }
  };
}

/** Stop listening before the response: gRPC also reports the normal end of a call as cancelled. */
function cancellationOf<Q, R>(
  call: ServerUnaryCall<Q, R>,
): {
  readonly signal: AbortSignal;
  readonly stopListening: () => void;
} {
  const controller = new AbortController();
  const abort = (): void => controller.abort();
  if (call.cancelled) abort();
  call.once('cancelled', abort);
  return { signal: controller.signal, stopListening: () => call.off('cancelled', abort) };
}

/** A unary read always asks for an etag. */
function readRequest(kind: 'get' | 'exists', message: GetRequest): ClientRequest {
  return { kind, ...message, etag: message.etag ?? new Uint8Array(0) };
}

function getManyRequest({ snapshot: token, ...message }: GetManyRequest): ClientRequest {
  const key = message.keys[0] ?? new Uint8Array(0);
  return {
    kind: 'snapshot',
    key,
    token,
    allowsFailures: true,
    level: '',
    trace: false,
    ...message,
  };
}

function getManyResponse(result: ClientResult): Snapshot {
  assert(result.kind === 'read' && result.snapshot !== undefined, 'a read of keys returns them');
  return snapshotToMessage(result.snapshot);
}

function putRequest({ version, ttlMs, ...message }: PutRequest): ClientRequest {
  return { kind: 'put', ...message, ttlMs, version: idOf(version) };
}

function deleteRequest({ version, ...message }: DeleteRequest): ClientRequest {
  return { kind: 'delete', ...message, version: idOf(version) };
}

function transactRequest({ version, transaction, ...message }: TransactRequest): ClientRequest {
  return {
    kind: 'transact',
    version: idOf(version),
    ...message,
    ...transactionFromMessage(transaction),
  };
}

function readResponse(result: ClientResult): ReadResponse {
  assert(result.kind === 'read', 'a read returns a read result');
  const { found, value, version, expiresAtMs, coordinator, tookMs, trace } = result;
  return {
    found,
    value,
    version: versionToBytes(version),
    expiresAtMs,
    coordinator,
    tookMs,
    trace,
    context: result.context,
    siblings: siblingsToMessage(result),
    etag: result.etag ?? new Uint8Array(0),
    notModified: result.notModified ?? false,
    ageMs: result.ageMs ?? 0,
    lifeMs: result.lifeMs,
    hot: result.isHot,
  };
}

function idOf(version: Uint8Array): Version | undefined {
  return version.length === 0 ? undefined : versionOf(version);
}
