import { KvError } from '../../core/errors.js';
import { onAbort } from '../../stdx/on-abort.js';

/** A raised limit is noticed within this time. */
const WAIT_MAX_MS = 10_000;

/**
 * Repeats an operation for as long as a rate limit refuses it, so that bulk work slows down and does
 * not fail. A refused operation had no effect.
 * @throws KvError any other error, or the last refusal once the signal has aborted
 */
export async function outlastLimit<T>(
  signal: AbortSignal,
  operation: () => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await operation();
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== 'KV_RATE_LIMITED') throw error;
      if (!signal.aborted) await wait(Math.min(error.retryAfterMs ?? 0, WAIT_MAX_MS), signal);
      if (signal.aborted) throw error;
    }
  }
}

function wait(delayMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      stopListening();
      resolve();
    };
    const timer = setTimeout(end, delayMs);
    const stopListening = onAbort(signal, end);
  });
}
