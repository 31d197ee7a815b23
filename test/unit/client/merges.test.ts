import { expect, it } from 'vitest';
import { mergeCounters, mergeMax, mergeUnion, sumCounters } from '../../../src/client/merges.js';

const values = (...texts: readonly string[]) =>
  texts.map((text) => ({ text: () => text, json: () => JSON.parse(text) as never }));

it('unites sets regardless of order and repetition', () => {
  expect(mergeUnion(values('["b",1]', '["a","b"]'), [1])).toBe('["a","b",1]');
});

it('compares numbers by value, and large integers exactly', () => {
  expect(mergeMax(values('9', '10.5', '-11'))).toBe('10.5');
  expect(mergeMax(values('9007199254740992', '9007199254740993'))).toBe('9007199254740993');
  expect(mergeMax([])).toBeNull();
});

it('counts the shared history of sibling counters once', () => {
  const base = values(mergeCounters([], { writer: 'a', amount: 10 }));
  const left = mergeCounters(base, { writer: 'a', amount: -3 });
  const right = mergeCounters(base, { writer: '__proto__', amount: 5 });
  expect(sumCounters(values(left, right, left))).toBe(12n);
  expect(mergeCounters(values(left, right))).toBe(mergeCounters(values(right, left)));
});

it.each([mergeUnion, mergeMax, mergeCounters])('%o refuses a value of another shape', (merge) => {
  expect(() => merge(values('{"a":1}'))).toThrow('cannot merge');
});
