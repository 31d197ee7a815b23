import type { ErrorReason } from '../../core/error-reasons.js';
import { KvError, type ErrorCode } from '../../core/errors.js';
import { asError } from '../../stdx/as-error.js';

type TextOption =
  | 'key'
  | 'value'
  | 'encoding'
  | 'separator'
  | 'quote'
  | 'timeZone'
  | 'keyEncoding'
  | 'valueEncoding'
  | 'valueEncodingColumn'
  | 'ttlColumn'
  | 'expiryColumn';

/** One way to take a refusal's advice, as options of an import. It serves only to find the next refusal. */
export interface Assumed extends Readonly<Partial<Record<TextOption, string | undefined>>> {
  readonly entries?: true;
  readonly headerLine?: number;
  readonly ignoredFields?: readonly string[];
  readonly escape?: 'none' | 'once';
  readonly decimal?: 'point';
  readonly dateOrder?: 'dmy';
  readonly ttlUnit?: 's';
  readonly zeroMeans?: 'never';
  readonly clockChange?: 'later';
}

/** Thrown for a problem with one row. The other rows are still processed. */
export class RowError extends Error {
  override readonly name = 'RowError';
}

/**
 * Thrown for a row that has two readings. Its message names the flag that decides. An import looks
 * for doubts before its first write, so only a late row of a pipe is rejected for one.
 */
export class Doubt extends RowError {
  readonly assumed: Assumed;

  constructor(message: string, assumed: Assumed = {}) {
    super(message);
    this.assumed = assumed;
  }
}

/** Refuses input until a flag says how to read it. */
export class Undecided extends KvError {
  readonly assumed: Assumed;

  constructor(message: string, assumed: Assumed, code: ErrorCode = 'KV_INPUT_INVALID') {
    super(code, message);
    this.assumed = assumed;
  }
}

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
