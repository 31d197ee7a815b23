import { KvError } from '../core/errors.js';

/** Maximum number of errors to quote. Further errors rarely add information. */
const TOLD = 5;

/**
 * Merges errors from several nodes, using the first error's code and advice and the first few
 * messages.
 */
export function mergeErrors(errors: readonly KvError[]): KvError {
  const [first] = errors;
  if (first === undefined) return new KvError('KV_UNREACHABLE', 'no endpoint responded in time');
  if (errors.length === 1) return first;
  const more = errors.length > TOLD ? [`and ${errors.length - TOLD} more`] : [];
  const message = [...errors.slice(0, TOLD).map((error) => error.message), ...more].join('; ');
  return new KvError(first.code, message, { hints: first.hints, cause: errors });
}
