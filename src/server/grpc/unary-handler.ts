import type { handleUnaryCall } from '@grpc/grpc-js';
import { asKvError } from '../../core/errors.js';
import type { AdmittedCaller } from '../../core/security/requester.js';
import { remainingOf } from './call-deadline.js';
import type { DataServiceEnv } from './data-service-env.js';
import { failure } from './failure.js';

/**
 * Fraction of the caller's timeout that a handler may use. The rest is reserved for delivering the
 * response.
 */
export const HANDLER_SHARE = 0.9;

/** Wraps `handle` as a unary gRPC handler that reports rejections as coded errors. */
export function unary<Q, R>(
  env: Pick<DataServiceEnv, 'clock' | 'identify'>,
  handle: (request: Q, remainingMs: number, by: AdmittedCaller) => Promise<R>,
  defaultMs?: number,
): handleUnaryCall<Q, R> {
  return (call, callback) => {
    const remainingMs = remainingOf(call, env.clock.wallMs(), defaultMs) * HANDLER_SHARE;
    handle(call.request, remainingMs, env.identify(call)).then(
      (response) => {
        callback(null, response);
      },
      (error: unknown) => {
        callback(failure(asKvError(error)));
      },
    );
  };
}
