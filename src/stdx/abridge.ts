/** The longest key that a logged error may list. JSON takes up to ten characters for each byte. */
export const LOGGED_KEY_BYTES = 128;

/**
 * Turns a bulky property of an error into an accessor, which Node.js prints as one word. A custom
 * `inspect` would not do, because Node.js ignores it for an uncaught error.
 *
 * Loggers and JSON read every enumerable property, so one that must not be logged is not enumerable.
 */
export function abridge<E extends Error>(error: E, name: keyof E, { isLogged = true } = {}): void {
  let value = error[name];
  Object.defineProperty(error, name, {
    get: () => value,
    set: (given: typeof value) => (value = given),
  });
  if (!isLogged) Object.defineProperty(error, name, { enumerable: false });
}
