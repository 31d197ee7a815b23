import { Metadata, status as codes, type ServiceError } from '@grpc/grpc-js';
import type { KvError } from '../../core/errors.js';
import { encodeError, ERROR_TRAILER } from '../../rpc/wire/error-message.js';

/**
 * Converts a KvError to a gRPC error: the mapped status, `CODE: message` as details, and the full
 * error in a trailer.
 */
export function failure(error: KvError): ServiceError {
  const metadata = new Metadata();
  metadata.set(ERROR_TRAILER, encodeError(error));
  const details = `${error.code}: ${error.message}`;
  return Object.assign(new Error(details, { cause: error }), {
    code: codes[error.row.grpc],
    details,
    metadata,
  });
}
