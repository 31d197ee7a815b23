import { expect, it } from 'vitest';
import { curveInTurns, lastQuickOf } from '../../../bench/requests/rate-curve.js';
import { Tally } from '../../../src/cli/bench/tally.js';

function roundOf(latencyMs: number): Tally {
  const tally = new Tally();
  tally.of('all').record(latencyMs);
  return tally;
}

const curveOf = (...p99s: readonly number[]) =>
  p99s.map((p99Ms, at) => ({ perSecond: 100 * (at + 1), p50Ms: 1, p99Ms, failed: 0 }));

it('is not decided by a slow moment that lasts as long as all rounds of one rate', async () => {
  let round = 0;
  const curve = await curveInTurns([100, 200, 300], 3, (perSecond) =>
    Promise.resolve(roundOf(round++ < 3 || perSecond === 300 ? 50 : 5)),
  );
  expect(lastQuickOf(curve)?.perSecond).toBe(200);
});

it.each([
  ['stops at the first miss', curveOf(4, 9, 10, 8), 200],
  ['takes the highest rate if none misses', curveOf(4, 5, 6), 300],
  ['shows the miss of the lowest rate', curveOf(12, 8), 100],
  ['counts a failure as a miss', curveOf(4, 5).map((one, failed) => ({ ...one, failed })), 100],
])('%s', (_, curve, perSecond) => {
  expect(lastQuickOf(curve)?.perSecond).toBe(perSecond);
});
