import { BUDGET } from '../core/pace-limits.js';
import type { Clock } from '../env/clock.js';
import { memoize } from '../stdx/memoize.js';
import { eachIndex, Lazy, type Steps } from '../stdx/steps.js';
import type { PacerEnv } from './pacer.js';
import { inTurn } from './work-scheduler.js';

/** Resolves in a later turn of the event loop, so that waiting requests run first. */
export function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => {
    // Node.js reads no socket while timers are due, so two callers could otherwise starve all I/O.
    clock.after(0, () => (clock.afterReads ? clock.afterReads(resolve) : resolve()));
  });
}

/** A result that is computed once, and that callers can wait for without blocking the event loop. */
export class Incremental<T> extends Lazy<T> {
  #running: Promise<unknown> | undefined;

  /** Does the remaining work in turns. */
  prepare(clock: Clock): Promise<unknown> {
    return (this.#running ??= inForeground(clock, this.steps()));
  }
}

/** A turn ends at either limit. Only the second applies in the simulator, where work takes no time. */
const TURN = { ms: BUDGET.turnMs, steps: 64 };
/** Concurrent computations queue for turns, so that their batches do not add up. */
const queueOf = memoize((_: Clock) => ({ last: Promise.resolve() }));

/** Runs steps that a request waits for, as many in each turn as fit. They need no budget. */
export async function inForeground<T>(clock: Clock, steps: Steps<T>): Promise<T> {
  const queue = queueOf(clock);
  for (;;) {
    const step = runTurn(clock, steps);
    if (step.done === true) return step.value;
    await (queue.last = queue.last.then(() => nextTurn(clock)));
  }
}

function runTurn<T>(clock: Clock, steps: Steps<T>): IteratorResult<undefined, T> {
  const endMs = clock.monotonicMs() + TURN.ms;
  for (let left = TURN.steps; ; left--) {
    const step = steps.next();
    if (step.done === true || left === 1 || clock.monotonicMs() >= endMs) return step;
  }
}

/** Runs steps that no get or put waits for. Beside clients, they take the scheduler's turns. */
export async function inBackground<T>(env: PacerEnv, steps: Steps<T>): Promise<T> {
  const { clock, background } = env;
  while (background?.isYielding === true) {
    const step = await inTurn(background, { work: 'admin' }, async () => runTurn(clock, steps));
    if (step.done === true) return step.value;
  }
  return await inForeground(clock, steps);
}

/** Maps items, and yields after each batch. A list that fits one batch never yields. */
export function* mapped<T, R>(
  items: readonly T[],
  atOnce: number,
  map: (item: T, at: number) => R,
): Steps<R[]> {
  const results: R[] = [];
  yield* eachIndex(items.length, (at) => results.push(map(items[at] as T, at)), atOnce);
  return results;
}

/** Starts a call for each item, `atOnce` in each turn of the event loop, and waits for all. */
export async function startedInBatches<T, R>(
  { clock, atOnce }: { readonly clock: Clock; readonly atOnce: number },
  items: readonly T[],
  start: (item: T, at: number) => Promise<R>,
): Promise<R[]> {
  const calls: Promise<R>[] = [];
  const ends: Promise<unknown>[] = [];
  for (let from = 0; from < items.length; from += atOnce) {
    if (from > 0) await nextTurn(clock);
    calls.push(...items.slice(from, from + atOnce).map((item, at) => start(item, from + at)));
    // A failure must not go unhandled while later batches start.
    ends.push(Promise.allSettled(calls.slice(from)));
  }
  await Promise.all(ends);
  return await Promise.all(calls);
}
