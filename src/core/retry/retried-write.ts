import type { KvError } from '../errors.js';
import type { ClientRequest, WriteRequest } from '../operations.js';
import type { Version } from '../version/version.js';

/** Refusals that a retry stores under its id, which rules out all earlier attempts. */
const FINAL: ReadonlySet<string> = new Set([
  'KV_CONDITION_FAILED',
  'KV_NOT_A_COUNTER',
  'KV_COUNTER_OVERFLOW',
  'KV_ID_REUSED',
]);

/**
 * Copies the write with a new version. Lists each field, because object spread is slow on this hot
 * path.
 */
export function withVersion(request: WriteRequest, version: Version): WriteRequest {
  if (request.kind === 'transact' || request.context !== undefined) return { ...request, version };
  const { namespace, key, level, trace, caller } = request;
  if (request.kind === 'delete')
    return { kind: 'delete', namespace, key, level, trace, version, caller };
  const { value, ttlMs, expiresAtMs } = request;
  return { kind: 'put', namespace, key, value, ttlMs, expiresAtMs, level, trace, version, caller };
}

/** Whether the error is a refusal that the partition has stored, so that no attempt can apply. */
export function isStoredRefusal(request: ClientRequest, { code }: KvError): boolean {
  if (request.kind !== 'transact' || !FINAL.has(code)) return false;
  return request.isRetry === true || request.id !== undefined;
}
