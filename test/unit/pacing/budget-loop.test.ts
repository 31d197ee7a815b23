import { expect, it } from 'vitest';
import { nextBudgetState, type BudgetState, type Sample } from '../../../src/pacing/budget-loop.js';

/** Clients take a fifth of the time, and a typical delay may take 4 ms. */
const IN_TIME: Sample = {
  spanMs: 500,
  atMs: 0,
  wallMs: 10_000,
  servedShare: 0.2,
  busyShare: 1,
  workShare: 0.5,
  onCore: 1,
  hasPlan: false,
  targetMs: 10,
  favour: 'balanced',
  typicalMs: {},
  count: 1_000,
  slow: 0,
};
const STARTED = nextBudgetState({ baselines: {}, quietMs: 0, learntAtMs: -Infinity }, IN_TIME);

function statesAfter(samples: number, change: Partial<Sample>, from = STARTED): BudgetState[] {
  let state = from;
  return Array.from({ length: samples }, () => {
    state = nextBudgetState(state, { ...IN_TIME, ...change });
    return state;
  });
}

// src/pacing/pacing.md quotes these figures.
it.each([
  { change: { slow: 10 }, percents: [80, 80, 80, 80] },
  { change: { slow: 20 }, percents: [53, 27, 13, 7] },
  { change: { typicalMs: { sync: 8 } }, percents: [53, 27, 13, 7] },
  { change: { slow: 40 }, percents: [53, 13, 5, 5] },
  { change: { slow: 400 }, percents: [53, 13, 5, 5] },
])('samples with $change take a budget of 80 percent to $percents', ({ change, percents }) => {
  const shares = statesAfter(4, change).map(({ budget }) => budget?.share ?? 0);
  expect(shares.map((share) => Math.round(100 * share))).toEqual(percents);
});

it('the baseline of one delay excuses no other', () => {
  const learnt = statesAfter(60, { workShare: 0, typicalMs: { sync: 20 } }).at(-1);
  const isLate = (typicalMs: Sample['typicalMs']): unknown =>
    statesAfter(1, { typicalMs }, learnt)[0]?.budget?.isLate;

  expect([isLate({ sync: 20 }), isLate({ core: 20 })]).toEqual([false, true]);
});

it('learning leaves the earlier state as it was', () => {
  const quiet = { workShare: 0, typicalMs: { thread: 3 } };
  const state = statesAfter(3, quiet).at(-1);
  const copy = structuredClone(state);

  expect(statesAfter(1, quiet, state)[0]?.baselines).not.toEqual(copy?.baselines);
  expect(state).toEqual(copy);
});
