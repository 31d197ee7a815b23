import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  batchBytes,
  faster,
  FIRST_PACE,
  noFasterThanFirst,
  PACE,
  pauseMs,
  slower,
  type ReplayPace,
} from '../../../../src/node/hints/target-replay.js';

const paces = fc
  .integer({ min: PACE.min, max: PACE.max })
  .map((bytesPerSecond): ReplayPace => ({ bytesPerSecond }));

/**
 * Returns the rates that two nodes converge to when replaying to one target with the given
 * capacity.
 */
function settle(a: ReplayPace, b: ReplayPace, capacity: number): readonly number[] {
  let both = [a, b];
  for (let i = 0; i < 2_000; i++) {
    const sum = both.reduce((all, { bytesPerSecond }) => all + bytesPerSecond, 0);
    both = both.map(sum > capacity ? slower : faster);
  }
  return both.map(({ bytesPerSecond }) => bytesPerSecond);
}

describe('the replay rate', () => {
  it('rises by a step on success, halves on rejection and stays within its limits', () => {
    expect(faster(FIRST_PACE).bytesPerSecond).toBe(PACE.first + PACE.step);
    expect(slower(FIRST_PACE).bytesPerSecond).toBe(PACE.first / 2);
    fc.assert(
      fc.property(paces, (pace) => {
        for (const next of [faster(pace), slower(pace)]) {
          expect(next.bytesPerSecond).toBeGreaterThanOrEqual(PACE.min);
          expect(next.bytesPerSecond).toBeLessThanOrEqual(PACE.max);
        }
      }),
    );
  });

  it('is capped at the initial rate when hints must be resent', () => {
    expect(noFasterThanFirst(faster(FIRST_PACE))).toEqual(FIRST_PACE);
    expect(noFasterThanFirst(slower(FIRST_PACE))).toEqual(slower(FIRST_PACE));
  });

  it('converges to an even split between two senders from any starting rates', () => {
    const capacity = 8 * 1024 * 1024;
    fc.assert(
      fc.property(paces, paces, (a, b) => {
        const shares = settle(a, b, capacity);
        expect(Math.max(...shares) - Math.min(...shares)).toBeLessThan(capacity / 8);
      }),
      { numRuns: 30 },
    );
  });

  it('is not exceeded by batches and their pauses', () => {
    fc.assert(
      fc.property(paces, fc.integer({ min: 0, max: 500 }), (pace, tookMs) => {
        const sizeBytes = batchBytes(pace);
        expect(sizeBytes).toBeLessThanOrEqual(PACE.maxBatch);
        const spentMs = tookMs + pauseMs(pace, { sizeBytes, tookMs });
        expect((sizeBytes * 1000) / spentMs).toBeLessThanOrEqual(pace.bytesPerSecond * 1.001);
      }),
    );
  });
});
