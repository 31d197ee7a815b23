import { describe, expect, it } from 'vitest';
import {
  auditProblems,
  bookProblems,
  readingProblems,
  type Counters,
  type Transfer,
} from '../../../../src/sim/bank/check-books.js';

const counters = (values: Record<string, number>): Counters => new Map(Object.entries(values));

describe('an audit', () => {
  it.each([
    ['an overdrawn merchant', { merchant: -5, ann: 5, bob: 0 }, []],
    ['a debit without its credit', { merchant: -5, ann: 0 }, ['the accounts add up to -5']],
    ['an overdrawn customer', { merchant: 5, ann: -5 }, ['ann is overdrawn at -5']],
  ])('judges %s', (_, balances, problems) => {
    expect([...auditProblems(counters(balances))]).toEqual(problems);
  });
});

describe('the final books', () => {
  const problemsOf = (outcome: Transfer['outcome'], final: Record<string, number>): string[] => [
    ...bookProblems(
      [{ marker: 't', from: 'merchant', to: 'ann', amount: 5, startMs: 0, outcome }],
      counters(final),
    ),
  ];

  it.each([
    ['applied', 0, false],
    ['applied', 1, true],
    ['applied', 2, false],
    ['not_applied', 0, true],
    ['not_applied', 1, false],
    ['unknown', 0, true],
    ['unknown', 1, true],
    ['unknown', 2, false],
  ] as const)('may have a transfer that ended as %s %i times: %s', (outcome, t, isRight) => {
    const final = { t, merchant: 0 - 5 * t, ann: 5 * t };
    expect(problemsOf(outcome, final)).toHaveLength(isRight ? 0 : 1);
  });

  it('name the account that has missed its part of a transfer', () => {
    expect(problemsOf('unknown', { t: 1, merchant: -5 })).toEqual([
      'ann has 0, but its transfers add up to 5',
    ]);
  });

  it('have only one of the transfers that share an id', () => {
    const terms = { from: 'merchant', to: 'ann', amount: 0, id: 'p', startMs: 0 };
    const twins = ['t', 'u'].map((marker): Transfer => ({ marker, outcome: 'unknown', ...terms }));
    expect([...bookProblems(twins, counters({ t: 1 }))]).toEqual([]);
    expect([...bookProblems(twins, counters({ t: 1, u: 1 }))]).toHaveLength(1);
  });
});

describe('a balance that is read from 10 to 20 ms', () => {
  it.each([
    [0, 5, [5]],
    [0, 15, [0, 5]],
    [15, 30, [0, 5]],
    [0, Infinity, [0, 5]],
    [25, 30, [0]],
  ])('after a transfer of 5 from %d to %d ms may be %j', (startMs, appliedMs, right) => {
    const terms = { marker: 't', from: 'merchant', to: 'ann', amount: 5 };
    const transfer: Transfer = { startMs, appliedMs, outcome: 'applied', ...terms };
    const isExplained = (ann: number): boolean => {
      const reading = { balances: counters({ ann }), startMs: 10, endMs: 20 };
      return [...readingProblems([reading], [transfer], counters({ t: 1 }))].length === 0;
    };
    expect([-5, 0, 5].filter(isExplained)).toEqual(right);
  });
});
