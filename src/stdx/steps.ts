/** A long computation that yields wherever its caller may let other work run. */
export type Steps<T> = Generator<undefined, T, undefined>;

/** Runs all steps at once. */
export function allSteps<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Runs the steps, and waits for `rest` after each. */
export async function eachStep<T>(steps: Steps<T>, rest: () => Promise<void>): Promise<T> {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    await rest();
  }
}

/** Visits 0 to `count` - 1, and yields around each batch. A count that fits one never yields. */
export function* eachIndex(count: number, visit: (at: number) => void, atOnce = 512): Steps<void> {
  for (let from = 0; from < count; from += atOnce) {
    if (count > atOnce) yield;
    for (let at = from; at < count && at < from + atOnce; at++) visit(at);
  }
  if (count > atOnce) yield;
}

/** `eachIndex` for objects, which cost more than the rows of a typed array. */
export function each<T>(items: readonly T[], visit: (item: T, at: number) => void): Steps<void> {
  return eachIndex(items.length, (at) => visit(items[at] as T, at), 32);
}

/** A result that is computed once. Its callers share the work, in any order. */
export class Lazy<T> {
  #steps: Steps<T> | undefined;
  #result: T | undefined;

  constructor(steps: Steps<T>) {
    this.#steps = steps;
  }

  /** Returns the result, after doing any remaining work at once. */
  get(): T {
    return this.#steps === undefined ? (this.#result as T) : allSteps(this.steps());
  }

  /** Does the remaining work as part of another computation. */
  *steps(): Steps<T> {
    while (this.#steps !== undefined) {
      const step = this.#steps.next();
      if (step.done === true) [this.#steps, this.#result] = [undefined, step.value];
      else yield;
    }
    return this.#result as T;
  }
}
