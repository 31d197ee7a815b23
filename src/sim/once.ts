/** Wraps a function so that only the first call runs it. */
export function once<A extends unknown[]>(run: (...args: A) => void): (...args: A) => void {
  let called = false;
  return (...args) => {
    if (called) return;
    called = true;
    run(...args);
  };
}
