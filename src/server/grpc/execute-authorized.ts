import { KvError } from '../../core/errors.js';
import {
  declinedResult,
  isCountedPart,
  payloadBytes,
  resultValueBytes,
  type ClientRequest,
  type ClientResult,
} from '../../core/operations.js';
import { actionOf, authorize, withinRole } from '../../core/security/authorize.js';
import type { NamespaceIds } from '../../core/views/slow-views.js';
import type { CallContext } from './data-facade.js';
import type { DataServiceEnv } from './data-service-env.js';

const METHODS: Readonly<Record<ClientRequest['kind'], string>> = {
  get: 'Get',
  exists: 'Exists',
  put: 'Put',
  delete: 'Delete',
  transact: 'Transact',
  snapshot: 'Snapshot',
};

/** An operation as its port has read it. */
export interface Arrival {
  readonly request: ClientRequest;
  readonly context: CallContext;
  readonly protocol: 'stream' | 'unary';
  /** The longest that it may have waited already: in its stream's queue, or through a pause. */
  readonly unreadMs: number;
}

interface Ending {
  readonly startMs: number;
  readonly startedIn?: NamespaceIds | undefined;
  readonly result: ClientResult | KvError;
}

/** Executes an operation if the caller is authorised. An empty namespace means `default`. */
export function executeAuthorized(
  env: DataServiceEnv,
  arrival: Arrival,
  done: (result: ClientResult | KvError) => void,
): void {
  const { facade, gate, observer, clock } = env;
  const { request: sent, context } = arrival;
  const request = sent.namespace === '' ? { ...sent, namespace: 'default' } : sent;
  const { kind, namespace } = request;
  const { caller } = context;
  const action = actionOf(request);
  const refusal = authorize(caller, action, namespace);
  const isAudited = observer?.watchesData() === true;
  // The coordinator records a refusal or an access, so that each has one entry in the audit log.
  const isDeclined = refusal !== undefined || isAudited || facade.router !== undefined;
  if (request.direct !== undefined && isDeclined) {
    done(declinedResult(refusal === undefined && isAudited ? 'audit' : 'refused'));
    return;
  }
  if (refusal !== undefined) {
    gate.refused(caller, { method: METHODS[kind], need: { action, namespace } }, refusal);
    env.meter.failed(refusal);
    done(refusal);
    return;
  }
  const startMs = clock.monotonicMs();
  const startedIn = facade.slow?.namespaces;
  const allowed = withinRole(caller, request);
  facade.execute(allowed, context, (result) => {
    if (isAudited) observer.operation(caller, allowed, result);
    recordIfSlow(env, arrival, { startMs, startedIn, result });
    done(result);
  });
}

export function recordIfSlow(
  { facade: { slow }, clock }: DataServiceEnv,
  { request, context, protocol, unreadMs }: Arrival,
  { startMs: arrivedMs, startedIn, result }: Ending,
): void {
  // A direct operation has several parts, and at most one entry.
  if (request.direct !== undefined && !isCountedPart(request, result)) return;
  const startMs = arrivedMs - (request.fallback?.lostMs ?? 0);
  const endMs = clock.monotonicMs();
  if (slow?.wants(unreadMs + endMs - startMs, endMs) !== true) return;
  const isError = result instanceof KvError;
  slow.record({
    startMs,
    startedIn,
    endMs,
    unreadMs,
    protocol,
    operation: request.kind,
    client: context.caller.address,
    user: context.caller.user,
    namespace: request.namespace || 'default',
    key: request.key,
    sizeBytes: payloadBytes(request) + (isError ? 0 : (resultValueBytes(result) ?? 0)),
    level: request.level,
    outcome: isError ? result.code : 'ok',
  });
}
