/** A value that follows a function through its awaits and callbacks, like `AsyncLocalStorage`. */
export interface AsyncContext<T> {
  run<R>(value: T, work: () => R): R;
  /** Returns the value of the innermost `run` from which the running code descends. */
  getStore(): T | undefined;
}
