import { status as codes, type StatusObject } from '@grpc/grpc-js';
import type { ErrorReason } from '../core/error-reasons.js';
import { KvError } from '../core/errors.js';
import { tlsRequiredAt } from '../core/security/tls-required.js';
import { formatAddress, type Address } from '../stdx/address.js';
import { decodeError, ERROR_TRAILER } from './wire/error-message.js';

/** Maps gRPC dial errors to readable text and a reason. */
const REASONS: readonly (readonly [pattern: RegExp, text: string, reason: ErrorReason])[] = [
  [/ECONNREFUSED/, 'connection refused', 'refused'],
  [/ECONNRESET/, 'connection reset', 'closed'],
  [/EHOSTUNREACH|ENETUNREACH/, 'no route to host', 'no-route'],
  [/ETIMEDOUT/, 'no response', 'no-response'],
  [/ENOTFOUND|EAI_AGAIN|Name resolution failed/, 'the host name does not resolve', 'unresolved'],
  [/Failed to connect|before starting HTTP/, 'the connection closed without a response', 'closed'],
  [/Channel closed before/, 'no response', 'no-response'],
  [/Connection dropped/, 'the connection dropped', 'closed'],
];

/** A connection that was established, and then lost before the call ended. */
export class ConnectionDropped extends KvError {
  constructor({ message, reason }: KvError) {
    super('KV_UNREACHABLE', message, { reason });
  }
}

/** Matches gRPC's errors for a response that is not HTTP/2. */
const NOT_HTTP2 = /Protocol error|bad client magic|HTTP\/1/i;

/**
 * Converts a failed call to the server's coded error or to a connection error. Returns
 * KV_NOT_A_KV_NODE if the server does not speak gRPC or lacks the service.
 */
export function connectionError(
  target: Address,
  { code, details, metadata }: StatusObject,
): KvError {
  const trailer = metadata.get(ERROR_TRAILER)[0];
  const address = formatAddress(target);
  if (trailer instanceof Buffer) return serverError(trailer, address);
  if (code === codes.UNIMPLEMENTED)
    return new KvError('KV_NOT_A_KV_NODE', `${address} responds, but does not serve this kv API`, {
      reason: 'missing-method',
    });
  if (code === codes.UNAVAILABLE && NOT_HTTP2.test(details))
    return new KvError('KV_NOT_A_KV_NODE', `${address} does not speak gRPC`);
  if (code === codes.UNAVAILABLE) {
    const [, text = details, reason] = REASONS.find(([pattern]) => pattern.test(details)) ?? [];
    return new KvError('KV_UNREACHABLE', `${address}: ${text}`, { reason });
  }
  if (code === codes.DEADLINE_EXCEEDED || code === codes.CANCELLED)
    return new KvError('KV_UNREACHABLE', `${address}: no response`, { reason: 'no-response' });
  if (code === codes.OK)
    return new KvError('KV_UNREACHABLE', `${address}: the server closed the stream`);
  return new KvError('KV_UNREACHABLE', `${address}: ${codes[code]}: ${details}`);
}

/**
 * Whether a call failed because the connection was lost. A node can also return UNAVAILABLE over a
 * healthy connection, but then adds a coded error.
 */
export function isConnectionLost(status: StatusObject): boolean {
  return status.code === codes.UNAVAILABLE && !hasServerError(status);
}

/** Whether the connection or the stream was closed under a call, as a node's keepalive does. */
export function isCutOff(status: StatusObject): boolean {
  return isConnectionLost(status) || /RST_STREAM|^Call cancelled/.test(status.details);
}

/** Whether the node itself ended the call, with a coded error. */
export function hasServerError({ metadata }: StatusObject): boolean {
  return metadata.get(ERROR_TRAILER).length > 0;
}

/** The error for a mutation that was sent, but got no response. */
export function answerLost(target: Address, status: StatusObject): KvError {
  const cause = connectionError(target, status);
  const message = `${cause.message}; the command may have been executed`;
  return new KvError('KV_ANSWER_LOST', message, { outcome: 'unknown', cause });
}

function serverError(trailer: Buffer, address: string): KvError {
  try {
    const error = decodeError(trailer);
    const { code, message, reason } = error;
    if (reason === 'other-node') return new KvError(code, `${address}: ${message}`, { reason });
    return reason === 'tls-required' ? tlsRequiredAt(address) : error;
  } catch (cause) {
    return new KvError('KV_INTERNAL', 'the node sent a malformed error response', {
      cause,
    });
  }
}
