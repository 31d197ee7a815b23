import type { KvError } from '../errors.js';
import type { WriteRequest } from '../operations.js';
import type { Version } from '../version/version.js';

/** Errors that follow from the partition's state, and are the same on every coordinator. */
const REFUSALS: ReadonlySet<string> = new Set([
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

/**
 * Whether an error rules out every copy of its request, even one that is still on its way. The node
 * says so. A node or router of 0.10.0 does not, but its refusal of a retry or of an id is final.
 */
export function isFinalRefusal({ isFinal, code }: KvError, isRetryOrId: boolean): boolean {
  return isFinal ?? (isRetryOrId && REFUSALS.has(code));
}
