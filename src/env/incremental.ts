import type { Steps } from '../stdx/steps.js';
import type { Clock } from './clock.js';

/** Resolves in a later turn of the event loop, so that waiting requests run first. */
export function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => {
    clock.after(0, resolve);
  });
}

/** A result that is computed once, and that callers can wait for without blocking the event loop. */
export class Incremental<T> {
  readonly #steps: Steps<T>;
  #result: { readonly value: T } | undefined;
  #running: Promise<void> | undefined;

  constructor(steps: Steps<T>) {
    this.#steps = steps;
  }

  /** Returns the result, after doing any remaining work at once. */
  get(): T {
    while (this.#result === undefined) this.#step();
    return this.#result.value;
  }

  /** Does the remaining work as part of another computation. */
  *steps(): Steps<T> {
    while (!this.#step()) yield;
    return this.get();
  }

  /** Does the remaining work, one batch in each turn of the event loop. */
  prepare(clock: Clock): Promise<void> {
    return (this.#running ??= this.#run(clock));
  }

  async #run(clock: Clock): Promise<void> {
    while (!this.#step()) await nextTurn(clock);
  }

  /** Runs one batch, and returns whether the result is known. */
  #step(): boolean {
    if (this.#result !== undefined) return true;
    const next = this.#steps.next();
    if (next.done === true) this.#result = { value: next.value };
    return next.done === true;
  }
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
