import { BUDGET } from '../core/pace-limits.js';
import { memoize } from '../stdx/memoize.js';
import { eachStep, Lazy, type Steps } from '../stdx/steps.js';
import type { Clock } from './clock.js';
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

  /** Does the remaining work, one batch in each turn of the event loop. */
  prepare(clock: Clock): Promise<unknown> {
    return (this.#running ??= eachStep(this.steps(), () => nextTurn(clock)));
  }
}

/** A turn ends at either limit. Only the second applies in the simulator, where work takes no time. */
const TURN = { ms: BUDGET.turnMs, steps: 64 };
/** Concurrent computations queue for turns, so that their batches do not add up. */
const queueOf = memoize((_: Clock) => ({ last: Promise.resolve() }));

/** Runs short steps, as many in each turn as fit. Cold code thus gets fewer than compiled code. */
export async function inTurns<T>(clock: Clock, steps: Steps<T>): Promise<T> {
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
export async function inBackground<T>(
  { clock, background }: PacerEnv,
  steps: Steps<T>,
  whenIdle = inTurns,
): Promise<T> {
  while (background?.isYielding === true) {
    const step = await inTurn(background, { work: 'admin' }, async () => runTurn(clock, steps));
    if (step.done === true) return step.value;
  }
  return await whenIdle(clock, steps);
}

/** Runs a computation, one batch in each turn of the event loop. */
export async function inBatches<T>(clock: Clock, steps: Steps<T>): Promise<T> {
  const result = new Incremental(steps);
  await result.prepare(clock);
  return result.get();
}

/** Maps items, and yields after each batch. A list that fits one batch never yields. */
export function* mapped<T, R>(
  items: readonly T[],
  atOnce: number,
  map: (item: T, at: number) => R,
): Steps<R[]> {
  const results: R[] = [];
  for (const item of items) {
    if (items.length > atOnce && results.length % atOnce === 0) yield;
    results.push(map(item, results.length));
  }
  if (items.length > atOnce) yield;
  return results;
}

/** Starts a call for each item, `atOnce` in each turn of the event loop, and waits for all. */
export async function startedInBatches<T, R>(
  { clock, atOnce }: { readonly clock: Clock; readonly atOnce: number },
  items: readonly T[],
  start: (item: T, at: number) => Promise<R>,
): Promise<R[]> {
  const batches: Promise<PromiseSettledResult<R>[]>[] = [];
  for (let from = 0; from < items.length; from += atOnce) {
    if (from > 0) await nextTurn(clock);
    // A failure must not go unhandled while later batches start.
    batches.push(
      Promise.allSettled(
        items.slice(from, from + atOnce).map((item, at) => start(item, from + at)),
      ),
    );
  }
  return (await Promise.all(batches)).flat().map((result) => {
    if (result.status === 'rejected') throw result.reason;
    return result.value;
  });
}
