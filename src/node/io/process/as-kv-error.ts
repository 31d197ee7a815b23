import { KvError } from '../../../core/errors.js';

/** What was thrown, as a KvError: KV_INTERNAL for what is none. */
export function asKvError(error: unknown): KvError {
  if (error instanceof KvError) return error;
  const message = error instanceof Error ? error.message : String(error);
  return new KvError('KV_INTERNAL', message, { cause: error });
}
