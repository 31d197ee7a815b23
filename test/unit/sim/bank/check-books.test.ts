import { describe, expect, it } from 'vitest';
import {
  auditProblems,
  bookProblems,
  type Counters,
} from '../../../../src/sim/bank/check-books.js';
import type { Transfer } from '../../../../src/sim/bank/transfer.js';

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
  const paying = (marker: string, amount: number, outcome: Transfer['outcome']): Transfer => {
    const writes = [
      { kind: 'add', key: 'merchant', amount: -amount },
      { kind: 'add', key: 'ann', amount },
    ] as const;
    return { marker, tests: [], writes, id: 'p', startMs: 0, lowestWallMs: 0, outcome };
  };
  const problemsOf = (outcome: Transfer['outcome'], final: Record<string, number>): string[] => [
    ...bookProblems([{ ...paying('t', 5, outcome), id: undefined }], counters(final)),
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
    const twins = ['t', 'u'].map((marker) => paying(marker, 0, 'unknown'));
    expect([...bookProblems(twins, counters({ t: 1 }))]).toEqual([]);
    expect([...bookProblems(twins, counters({ t: 1, u: 1 }))]).toHaveLength(1);
  });
});
