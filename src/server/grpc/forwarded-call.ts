import { badUsage, KvError } from '../../core/errors.js';
import type { AdminCall } from '../../core/messages.js';
import type { Need } from '../../core/security/authorize.js';
import type { Caller } from '../../core/security/caller.js';
import { AdminService, type ForwardResponse } from '../../generated/kv/v1/admin.js';
import { errorFromMessage } from '../../rpc/wire/error-message.js';
import { ACCESS_RULES, needOf } from './access-rules.js';
import type { ObservedCall } from './call-observer.js';
import { EncodedRequest } from './large-requests.js';

/** What a call asks for. */
export interface RequestedCall extends Pick<ObservedCall, 'method' | 'node' | 'request'> {
  readonly need: Need;
}

const METHODS = new Map(Object.entries(AdminService));

/** Returns the key of a method in its generated service: `storageJob` for `StorageJob`. */
export function methodKey(name: string): string {
  return `${name.charAt(0).toLowerCase()}${name.slice(1)}`;
}

/** Returns the last part of a method's path. */
export function methodName(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}

/** Returns what the call inside a `Forward` asks for. @throws KvError KV_USAGE if it is malformed */
export function forwardedCallOf(
  call: Pick<AdminCall, 'method' | 'request'>,
  caller: Caller,
): RequestedCall {
  const definition = METHODS.get(methodKey(call.method));
  const rule = definition && ACCESS_RULES.get(definition.path);
  // The target may run a later release that knows the method, and it checks the call again.
  if (definition === undefined || rule === undefined)
    return { method: 'Forward', need: { action: 'change-cluster' } };
  const method = methodName(definition.path);
  const encoded = new EncodedRequest(Buffer.from(call.request), definition.requestDeserialize);
  const request = encoded.decodeFor(caller, rule, `forwarded ${method}`);
  return { method, request, need: needOf(rule, request) };
}

/** Returns how the call inside a `Forward` ended on its target. */
export function outcomeIn(
  { body }: ForwardResponse,
  method: string,
): Pick<ObservedCall, 'response' | 'error'> {
  if (body?.$case === 'failed') return { error: errorFromMessage(body.value) };
  if (body?.$case !== 'response')
    return { error: badUsage('the target does not accept forwarded calls') };
  const definition = method === 'Forward' ? undefined : METHODS.get(methodKey(method));
  try {
    return { response: definition?.responseDeserialize(Buffer.from(body.value)) };
  } catch (cause) {
    return { error: new KvError('KV_INTERNAL', 'the response is malformed', { cause }) };
  }
}
