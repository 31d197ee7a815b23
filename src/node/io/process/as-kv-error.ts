import { KvError } from '../../../core/errors.js';

/** Returns a KvError unchanged, and wraps any other thrown value as KV_INTERNAL. */
export function asKvError(error: unknown): KvError {
  if (error instanceof KvError) return error;
  const message = error instanceof Error ? error.message : String(error);
  return new KvError('KV_INTERNAL', message, { cause: error });
}
