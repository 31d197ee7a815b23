import { describe, expect, it } from 'vitest';
import { counts, hasResult } from '../../../bench/requests/mission/counting.js';

describe('a round of the mission benchmark', () => {
  it.each([
    [0.0099, [9.9, 9.9], true],
    [0.01, [5, 5], false],
    [0, [10, 5], false],
    [0, [5, 10], false],
    [NaN, [5, 5], false],
    [0, [], true],
  ])('with a steal of %d and a floor of %j ms counts: %s', (steal, floorP99Ms, expected) => {
    expect(counts({ steal, floorP99Ms })).toBe(expected);
  });

  it('is judged by the steal around it if its own work causes steal', () => {
    expect(counts({ steal: 0.04, floorSteal: 0, floorP99Ms: [5, 5] })).toBe(true);
    expect(counts({ steal: 0, floorSteal: 0.01, floorP99Ms: [5, 5] })).toBe(false);
  });
});

describe('a case of the mission benchmark', () => {
  it.each([
    [0, 0, false],
    [0, 1, false],
    [1, 1, true],
    [1, 3, false],
    [14, 30, false],
    [15, 30, true],
  ])('with %i counted rounds of %i has a result: %s', (counted, length, expected) => {
    const rounds = Array.from({ length }, (_, i) => ({
      steal: 0,
      floorP99Ms: [i < counted ? 5 : 50],
    }));
    expect(hasResult(rounds)).toBe(expected);
  });
});
