import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import type { Tally } from './tally.js';

interface Loop {
  /** Must keep running while the process stalls, as `SystemClock` does. */
  readonly clock: Clock;
  /** May be Infinity. */
  readonly durationMs: number;
  /** Ends the loop early. The loop still waits for the operations in flight. */
  readonly signal?: AbortSignal | undefined;
  /** Where an operation that starts now is counted. Return another tally to begin a new phase. */
  readonly tally: () => Tally;
  /** The kind under which the latency of operation `n` is recorded. */
  readonly kindOf?: (n: number) => string;
}

/** This many 10 KB writes fit in a node's write queue. */
export const MAX_IN_FLIGHT = 2_048;
/** The resolution of timers. */
const TICK_MS = 1;
/** The longest sleep, so that a slow loop notices its signal. */
const MAX_SLEEP_MS = 100;
/** An operation that could not start for this long is missed. */
const MAX_OVERDUE_MS = 10_000;

/**
 * Starts operations at a fixed rate without waiting for replies. Latency counts from the due time,
 * so a stall counts against every operation that was due during it.
 *
 * An operation that is due before the next timer can fire starts now, and counts from now.
 * Otherwise the timers' resolution would add up to a millisecond to each latency.
 */
export function openLoop(
  loop: Loop & { readonly perSecond: number; readonly inFlight?: number },
  operate: (n: number, dueMs: number) => Promise<unknown>,
): Promise<void> {
  const { clock, perSecond, durationMs, inFlight = MAX_IN_FLIGHT } = loop;
  const startMs = clock.monotonicMs();
  const total = perSecond === 0 ? 0 : (perSecond * durationMs) / 1000;
  const done = Promise.withResolvers<void>();
  let next = 0;
  let running = 0;
  let fullAtMs = -Infinity;
  let isOver = false;
  const nextDueMs = (): number => (next < total ? startMs + (next * 1000) / perSecond : Infinity);

  const ended = (succeeded: boolean): void => {
    const wasFull = running-- === inFlight;
    if (wasFull) fullAtMs = clock.monotonicMs();
    if (isOver && running === 0) done.resolve();
    // After a failure the timer continues, so that instant failures cannot block the event loop.
    else if (wasFull && succeeded && !isOver) startDue(fullAtMs);
  };
  const startDue = (nowMs: number): void => {
    while (running < inFlight && nextDueMs() < nowMs + TICK_MS) {
      const n = next;
      const dueMs = Math.min(nextDueMs(), nowMs);
      if (dueMs > fullAtMs) loop.tally().startDelay.record(nowMs - dueMs);
      next += 1;
      running += 1;
      void measure(loop, { n, dueMs, argument: dueMs }, operate).then(ended);
    }
  };
  const tick = (): void => {
    const nowMs = clock.monotonicMs();
    if (loop.signal?.aborted !== true) startDue(nowMs);
    isOver = loop.signal?.aborted === true || nowMs >= startMs + durationMs;
    const missedBeforeMs = isOver ? nowMs : nowMs - MAX_OVERDUE_MS;
    for (const tally = loop.tally(); running === inFlight && nextDueMs() < missedBeforeMs; next++) {
      tally.missed += 1;
      tally.of(loop.kindOf?.(next) ?? 'all').record(nowMs - nextDueMs());
    }
    const wakeMs = Math.min(nextDueMs(), startMs + durationMs, nowMs + MAX_SLEEP_MS);
    if (!isOver) clock.after(Math.max(TICK_MS, Math.floor(wakeMs - clock.monotonicMs())), tick);
    else if (running === 0) done.resolve();
  };
  tick();
  return done.promise;
}

/** Runs `inFlight` lanes, each of which starts an operation when its last one has ended. */
export async function closedLoop(
  loop: Loop & { readonly inFlight: number },
  operate: (n: number, lane: number) => Promise<unknown>,
): Promise<void> {
  const { clock, signal } = loop;
  const endMs = clock.monotonicMs() + loop.durationMs;
  let next = 0;
  const run = async (_: unknown, lane: number): Promise<void> => {
    for (let dueMs; (dueMs = clock.monotonicMs()) < endMs && signal?.aborted !== true;) {
      if (await measure(loop, { n: next++, dueMs, argument: lane }, operate)) continue;
      // Instant failures must not block the event loop.
      await pause(clock, TICK_MS);
    }
  };
  await Promise.all(Array.from({ length: loop.inFlight }, run));
}

/** Runs and records one operation, and returns whether it succeeded. */
async function measure(
  loop: Loop,
  { n, dueMs, argument }: Readonly<Record<'n' | 'dueMs' | 'argument', number>>,
  operate: (n: number, argument: number) => Promise<unknown>,
): Promise<boolean> {
  const tally = loop.tally();
  try {
    await operate(n, argument);
    tally.succeeded += 1;
    return true;
  } catch (error) {
    tally.fail(error);
    return false;
  } finally {
    tally.of(loop.kindOf?.(n) ?? 'all').record(loop.clock.monotonicMs() - dueMs);
  }
}
