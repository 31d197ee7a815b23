import type { ErrorReason } from '../../core/error-reasons.js';
import { KvError } from '../../core/errors.js';
import { asError } from '../../stdx/as-error.js';

/** Thrown for a problem with one row. The other rows are still processed. */
export class RowError extends Error {
  override readonly name = 'RowError';
}

/**
 * Thrown for a row that has two readings. Its message names the flag that decides. An import looks
 * for doubts before its first write, so only a late row of a pipe is rejected for one.
 */
export class Doubt extends RowError {}

/** Builds the error for input that cannot be read any further. */
export function invalidInput(message: string, reason?: ErrorReason): KvError {
  return new KvError('KV_INPUT_INVALID', message, { reason });
}

/** Builds an error such as `cannot write a.csv: no space left on device`. */
export function fileError(action: string, cause: unknown, advice?: string): KvError {
  const { message } = asError(cause);
  const reason = /^E[A-Z]+: ([^,]+)/.exec(message)?.[1] ?? message;
  const tail = advice === undefined ? '' : `; ${advice}`;
  return new KvError('KV_IO_FAILED', `cannot ${action}: ${reason}${tail}`, { cause });
}
