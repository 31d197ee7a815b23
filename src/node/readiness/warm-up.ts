import { LIMITS } from '../../core/limits.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import type { ProcessFacts } from '../../env/process-facts.js';

export interface WarmUpParts {
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly facts: Pick<ProcessFacts, 'loopBusyMs'>;
  /** Number of client requests this node has served as a replica since startup. */
  readonly served: () => number;
}

/**
 * A sample is quiet if the event loop was busy for less than this share of it. That leaves room: when
 * one of three replicas stops, the work of the other two rises by half.
 */
const BUSY_SHARE_MAX = 0.4;
/** The quiet samples in a row that end the wait. One is too few, because a new process has them too. */
const QUIET_SAMPLES = 3;
/** V8 compiles most of the request path within this many requests. Fewer in a second need no compiled code. */
const COMPILED = { requests: 2_000, minPerSecond: 200 };

/**
 * Waits until a restarted node has run its request path and has time to spare for the work of
 * another replica, for at most `maxMs`.
 *
 * A new process compiles its code and fills its caches while it serves. If the next node
 * stopped meanwhile, every quorum of their common ranges would wait for this one.
 */
export async function awaitSpareTime(
  { clock, facts, served }: WarmUpParts,
  maxMs: number,
  signal: AbortSignal,
): Promise<'spare' | 'busy'> {
  const endMs = clock.monotonicMs() + maxMs;
  let quiet = 0;
  for (let fromMs = clock.monotonicMs(); fromMs < endMs; fromMs = clock.monotonicMs()) {
    const before = { busyMs: facts.loopBusyMs(), served: served() };
    await pause(clock, Math.min(LIMITS.clientSampleMs, endMs - fromMs), signal);
    if (signal.aborted) break;
    const spanMs = clock.monotonicMs() - fromMs;
    const perSecond = ((served() - before.served) * 1000) / spanMs;
    // Without clients, the work is background work such as a recovery, which would yield to them.
    const hasClients = perSecond >= LIMITS.clientRequests;
    const isBusy = hasClients && facts.loopBusyMs() - before.busyMs >= BUSY_SHARE_MAX * spanMs;
    quiet = isBusy ? 0 : quiet + 1;
    const isCold = perSecond >= COMPILED.minPerSecond && served() < COMPILED.requests;
    if (quiet >= QUIET_SAMPLES && !isCold) return 'spare';
  }
  return 'busy';
}
