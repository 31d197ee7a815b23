import { expected, KvError } from '../core/errors.js';
import { pause } from '../env/pause.js';
import { SystemClock } from '../host/system-clock.js';

/** Waits for a time that a user chose, which may be too long for one timer. @throws the signal's reason */
export async function waitFor(delayMs: number, signal: AbortSignal): Promise<void> {
  await pause(new SystemClock(), delayMs, signal);
  signal.throwIfAborted();
}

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
    await waitFor(intervalMs, signal);
    const response = await pollOnce(poll, signal);
    const error = response instanceof KvError ? response : undefined;
    if (error?.row.retryable === false) throw error;
    if (error !== undefined && error.message !== outage) await lost(error);
    outage = error?.message;
  }
}
