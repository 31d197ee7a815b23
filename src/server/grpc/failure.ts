import { Metadata, status as codes, type ServiceError } from '@grpc/grpc-js';
import type { KvError } from '../../core/errors.js';
import { encodeError, ERROR_TRAILER } from '../../rpc/wire/error-message.js';
import { boundedText } from '../../stdx/nearest.js';

/** The most characters of the details, after gRPC has percent-encoded them. */
const DETAILS_MAX = 1500;

/**
 * Converts a KvError to a gRPC error: the mapped status, `CODE: message` as details, and the full
 * error in a trailer.
 */
export function failure(error: KvError): ServiceError {
  const metadata = new Metadata();
  metadata.set(ERROR_TRAILER, encodeError(error));
  // Percent-encoding throws on half of a surrogate pair.
  const text = `${error.code}: ${error.message}`.toWellFormed();
  let details = text;
  for (let max = DETAILS_MAX; encodeURI(details).length > DETAILS_MAX; max *= 0.75)
    details = boundedText(text, max);
  return Object.assign(new Error(details, { cause: error }), {
    code: codes[error.row.grpc],
    details,
    metadata,
  });
}
