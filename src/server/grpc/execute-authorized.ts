import type { KvError } from '../../core/errors.js';
import { isWrite, type ClientRequest, type ClientResult } from '../../core/operations.js';
import { authorize } from '../../core/security/authorize.js';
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

/** Executes an operation if the caller is authorised. An empty namespace means `default`. */
export function executeAuthorized(
  { facade, gate, observer }: DataServiceEnv,
  { request: sent, context }: { readonly request: ClientRequest; readonly context: CallContext },
  done: (result: ClientResult | KvError) => void,
): void {
  const request = sent.namespace === '' ? { ...sent, namespace: 'default' } : sent;
  const { kind, namespace } = request;
  const { caller } = context;
  const action = isWrite(request) ? 'write' : 'read';
  const refusal = authorize(caller, action, namespace);
  if (refusal !== undefined) {
    gate.refused(caller, { method: METHODS[kind], need: { action, namespace } }, refusal);
    done(refusal);
  } else if (observer?.watchesData() === true) {
    facade.execute(request, context, (result) => {
      observer.operation(caller, request, result);
      done(result);
    });
  } else {
    facade.execute(request, context, done);
  }
}
