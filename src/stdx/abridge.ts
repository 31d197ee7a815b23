/**
 * Turns a bulky property of an error into an accessor, which Node.js prints as one word. A custom
 * `inspect` would not do, because Node.js ignores it for an uncaught error.
 */
export function abridge<E extends Error>(error: E, name: keyof E): void {
  let value = error[name];
  Object.defineProperty(error, name, {
    get: () => value,
    set: (given: typeof value) => (value = given),
  });
}
