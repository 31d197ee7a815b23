import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { movingHistories } from '../../support/rebalance/moving-histories.js';
import { MovingModel } from '../../support/rebalance/moving-model.js';
import { STEPS } from '../../support/rebalance/moving-plans.js';

describe('a moving key with partial writes and stale plans', () => {
  it('never reads older than the last acknowledged write or the last read', async () => {
    const ends = new Set<string>();
    await fc.assert(
      fc.property(movingHistories, ({ move, levels, events }) => {
        const model = new MovingModel(move, levels);
        for (const event of events) expect(model.run(event)).toBeUndefined();
        ends.add(model.step);
      }),
      { numRuns: 2000 },
    );
    // Check that the histories covered every step.
    expect([...ends].sort()).toEqual([...STEPS].sort());
  });
});
