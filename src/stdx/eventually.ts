/**
 * A result that is a promise only if it has to wait, which spares a hot path the cost of `await`. A
 * function that returns one reports its errors as a rejected promise.
 */
export type Eventually<T> = T | Promise<T>;

/** Applies `next` at once if it can, and otherwise when the promise resolves. */
export function whenReady<T, U>(
  value: Eventually<T>,
  next: (value: T) => Eventually<U>,
): Eventually<U> {
  return value instanceof Promise ? value.then(next) : next(value);
}
