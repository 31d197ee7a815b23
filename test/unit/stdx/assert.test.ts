import { expect, it } from 'vitest';
import { assert, AssertionFailure } from '../../../src/stdx/assert.js';
import { unreachable } from '../../../src/stdx/unreachable.js';

it('assert throws AssertionFailure only for a falsy condition', () => {
  expect(() => assert('n1', 'a name is never empty')).not.toThrow();
  expect(() => assert('', 'a name is never empty')).toThrow(AssertionFailure);
  expect(() => assert(undefined, 'a name is never empty')).toThrow('a name is never empty');
});

it('unreachable names the unexpected value', () => {
  const intruder = { kind: 'intruder' } as never; // simulates untyped input
  expect(() => unreachable(intruder)).toThrow(AssertionFailure);
  expect(() => unreachable(intruder)).toThrow('{"kind":"intruder"}');
  expect(() => unreachable(undefined as never)).toThrow('undefined'); // as above
});
