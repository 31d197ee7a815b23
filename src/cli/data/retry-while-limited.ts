import { KvError } from '../../core/errors.js';
import { LIMIT_PROBE_MS } from '../../core/rate-limit.js';
import { pause } from '../../env/pause.js';
import { SystemClock } from '../../host/system-clock.js';

const WAIT_MAX_MS = 10_000;
/** For each run, the one operation that probes the limit. It wakes the others when it ends. */
const probes = new WeakMap<AbortSignal, AbortController>();

/**
 * Repeats an operation for as long as a rate limit refuses it, so that bulk work slows down and does
 * not fail. A refused operation had no effect.
 * @throws KvError any other error, or the last refusal once the signal has aborted
 */
export async function retryWhileLimited<T>(
  signal: AbortSignal,
  operation: () => Promise<T>,
): Promise<T> {
  let own: AbortController | undefined;
  try {
    for (;;) {
      try {
        return await operation();
      } catch (error) {
        if (!(error instanceof KvError) || error.code !== 'KV_RATE_LIMITED') throw error;
        const probe = probes.get(signal) ?? (own = new AbortController());
        probes.set(signal, probe);
        const delayMs = Math.min(
          error.retryAfterMs ?? 0,
          own === undefined ? WAIT_MAX_MS : LIMIT_PROBE_MS,
        );
        if (!signal.aborted)
          await pause(new SystemClock(), delayMs, own === undefined ? probe.signal : signal);
        if (signal.aborted) throw error;
      }
    }
  } finally {
    if (own !== undefined) probes.delete(signal);
    own?.abort();
  }
}
