import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { PACE } from '../../../../src/core/pace-limits.js';
import { NEXT_RATE } from '../../../../src/node/hints/target-replay.js';

const { taken: faster, later: noFasterThanFirst, refused: slower } = NEXT_RATE;
const paces = fc.integer({ min: PACE.hintRate.min, max: PACE.hintRate.max });

/**
 * Returns the rates that two nodes converge to when replaying to one target with the given
 * capacity.
 */
function settle(a: number, b: number, capacity: number): readonly number[] {
  let both = [a, b];
  for (let i = 0; i < 2_000; i++) {
    const sum = both.reduce((all, bytesPerSecond) => all + bytesPerSecond, 0);
    both = both.map(sum > capacity ? slower : faster);
  }
  return both;
}

describe('the replay rate', () => {
  it('rises by a step on success, halves on rejection and stays within its limits', async () => {
    expect(faster(PACE.hintRate.first)).toBe(PACE.hintRate.first + PACE.hintRate.step);
    expect(slower(PACE.hintRate.first)).toBe(PACE.hintRate.first / 2);
    await fc.assert(
      fc.property(paces, (pace) => {
        for (const next of [faster(pace), slower(pace)]) {
          expect(next).toBeGreaterThanOrEqual(PACE.hintRate.min);
          expect(next).toBeLessThanOrEqual(PACE.hintRate.max);
        }
      }),
    );
  });

  it('is capped at the initial rate when hints must be resent', () => {
    expect(noFasterThanFirst(faster(PACE.hintRate.first))).toEqual(PACE.hintRate.first);
    expect(noFasterThanFirst(slower(PACE.hintRate.first))).toEqual(slower(PACE.hintRate.first));
  });

  it('converges to an even split between two senders from any starting rates', async () => {
    const capacity = 8 * 1024 * 1024;
    await fc.assert(
      fc.property(paces, paces, (a, b) => {
        const shares = settle(a, b, capacity);
        expect(Math.max(...shares) - Math.min(...shares)).toBeLessThan(capacity / 8);
      }),
      { numRuns: 30 },
    );
  });
});
