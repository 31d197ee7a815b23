import { assert } from '../../src/stdx/assert.js';

/** Returns the value, and fails the test if there is none. */
export function defined<T>(value: T | undefined): T {
  assert(value !== undefined, 'the value is defined');
  return value;
}
