import { KvError } from '../core/errors.js';

/** Errors that are told word by word: the hundredth node that refuses says nothing new. */
const TOLD = 5;

/** What is told when one node after the other did not answer: the code and advice of the first, in the words of the first few. */
export function mergeErrors(errors: readonly KvError[]): KvError {
  const [first] = errors;
  if (first === undefined) return new KvError('KV_UNREACHABLE', 'no endpoint answered in time');
  if (errors.length === 1) return first;
  const more = errors.length > TOLD ? [`and ${errors.length - TOLD} more`] : [];
  const message = [...errors.slice(0, TOLD).map((error) => error.message), ...more].join('; ');
  return new KvError(first.code, message, { hints: first.hints, cause: errors });
}
