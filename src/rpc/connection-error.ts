import { status as codes, type StatusObject } from '@grpc/grpc-js';
import { KvError } from '../core/errors.js';
import { decodeError, ERROR_TRAILER } from './wire/error-message.js';

/** What gRPC says of a failed dial, and what a person calls it. */
const REASONS: readonly (readonly [pattern: RegExp, reason: string])[] = [
  [/ECONNREFUSED/, 'connection refused'],
  [/ECONNRESET/, 'connection reset'],
  [/EHOSTUNREACH|ENETUNREACH/, 'no route to the host'],
  [/ETIMEDOUT/, 'no answer'],
  [/ENOTFOUND|EAI_AGAIN|Name resolution failed/, 'the host name does not resolve'],
  [/Failed to connect|before starting HTTP/, 'the connection was closed before an answer'],
  [/Channel closed before/, 'no answer'],
  [/Connection dropped/, 'the connection dropped'],
];

/** What gRPC says when something else than HTTP/2 came back. */
const NOT_HTTP2 = /Protocol error|bad client magic|HTTP\/1/i;

/**
 * What a failed call means: the coded error that the server sent, or what became of the connection.
 * KV_NOT_A_KV_NODE when something answered that does not speak gRPC, or not this service.
 */
export function connectionError(
  target: { readonly host: string; readonly port: number },
  { code, details, metadata }: StatusObject,
): KvError {
  const trailer = metadata.get(ERROR_TRAILER)[0];
  if (trailer instanceof Buffer) return serverError(trailer);
  const address = `${target.host}:${target.port}`;
  if (code === codes.UNIMPLEMENTED)
    return new KvError(
      'KV_NOT_A_KV_NODE',
      `${address} answers, but does not serve this interface of kv`,
    );
  if (code === codes.UNAVAILABLE && NOT_HTTP2.test(details))
    return new KvError('KV_NOT_A_KV_NODE', `${address} does not speak gRPC`);
  if (code === codes.UNAVAILABLE)
    return new KvError('KV_UNREACHABLE', `${address}: ${reasonIn(details)}`);
  if (code === codes.DEADLINE_EXCEEDED || code === codes.CANCELLED)
    return new KvError('KV_UNREACHABLE', `${address}: no answer`);
  return new KvError('KV_UNREACHABLE', `${address}: ${codes[code]}: ${details}`);
}

/** Whether a call failed for want of a connection: a node says UNAVAILABLE too, with a coded error, over one that is sound. */
export function isConnectionLost({ code, metadata }: StatusObject): boolean {
  return code === codes.UNAVAILABLE && metadata.get(ERROR_TRAILER).length === 0;
}

/** What gRPC says of a call that was never sent. */
const NEVER_SENT =
  /ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|ENOTFOUND|EAI_AGAIN|Name resolution|Failed to connect|Channel closed before/;

/**
 * What a failed order means: without an answer from the server it may have been carried out, unless it was never sent.
 * @param reached the node was connected when the call ended
 */
export function orderError(
  target: { readonly host: string; readonly port: number },
  status: StatusObject,
  reached: boolean,
): KvError {
  const failure = connectionError(target, status);
  const { code, details, metadata } = status;
  const isAnswered = metadata.get(ERROR_TRAILER).length > 0 || failure.code !== 'KV_UNREACHABLE';
  const isDropped = code !== codes.DEADLINE_EXCEEDED && code !== codes.CANCELLED;
  if (isAnswered || NEVER_SENT.test(details) || !(reached || isDropped)) return failure;
  const message = `${failure.message}; the order may have been carried out`;
  return new KvError('KV_ANSWER_LOST', message, { outcome: 'unknown', cause: failure });
}

function serverError(trailer: Buffer): KvError {
  try {
    return decodeError(trailer);
  } catch (cause) {
    return new KvError('KV_INTERNAL', 'the node answered with an error that does not parse', {
      cause,
    });
  }
}

function reasonIn(details: string): string {
  return REASONS.find(([pattern]) => pattern.test(details))?.[1] ?? details;
}
