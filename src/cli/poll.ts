import { setTimeout as sleep } from 'node:timers/promises';
import { expected, KvError } from '../core/errors.js';

/**
 * Runs one poll of a watch, and returns a KvError instead of throwing it.
 * @throws the signal's reason if the watch stopped meanwhile
 */
export async function pollOnce<T>(
  fetch: () => Promise<T>,
  signal: AbortSignal,
): Promise<T | KvError> {
  const response = await fetch().catch(expected);
  // Stopping closes the client, which fails a poll in flight. That is not an outage.
  signal.throwIfAborted();
  return response;
}

export interface RepeatedPoll {
  readonly intervalMs: number;
  readonly poll: () => Promise<void>;
  /** Called once for each outage, and again if its message changes. */
  readonly lost: (error: KvError) => Promise<void>;
}

/** Polls after each interval until the signal aborts. @throws KvError unless a retry may help */
export async function repeatPoll(
  { intervalMs, poll, lost }: RepeatedPoll,
  signal: AbortSignal,
): Promise<void> {
  let outage: string | undefined;
  while (!signal.aborted) {
    await sleep(intervalMs, undefined, { signal });
    const response = await pollOnce(poll, signal);
    const error = response instanceof KvError ? response : undefined;
    if (error?.row.retryable === false) throw error;
    if (error !== undefined && error.message !== outage) await lost(error);
    outage = error?.message;
  }
}
