import { describe, expect, it } from 'vitest';
import type { RingLayout } from '../../../../src/sim/ring/ring-layout.js';
import {
  medianMeasurement,
  measureRingGrowth,
  type RingMeasurement,
} from '../../../../src/sim/ring/ring-measurement.js';

const LAYOUT: RingLayout = { vnodes: 16, replicationFactor: 3, racks: 1, tokens: 'allocated' };

/** Returns a study and the node counts that it reported as progress. */
function measurement(
  layout: Partial<RingLayout>,
  nodes: number,
  seed = 1,
): [RingMeasurement, number[]] {
  const reported: number[] = [];
  const joins = measureRingGrowth({ layout: { ...LAYOUT, ...layout }, nodes, seed });
  for (let step = joins.next(); ; step = joins.next()) {
    if (step.done === true) return [step.value, reported];
    reported.push(step.value);
  }
}

describe('a ring study', () => {
  it('reports every join, including the extra node', () => {
    expect(measurement({}, 4)[1]).toEqual([1, 2, 3, 4, 5]);
  });

  it('finds allocated tokens balanced and random tokens unbalanced', () => {
    const [allocated] = measurement({}, 20);
    const [random] = measurement({ tokens: 'random' }, 20);
    expect(allocated.replicated).toBeLessThan(1.05);
    expect(random.replicated).toBeGreaterThan(1.2);
    expect(random.primary).toBeGreaterThan(allocated.primary);
  });

  it('moves one fair share when a node joins or leaves', () => {
    const [{ added, removed }] = measurement({ vnodes: 64 }, 20);
    expect(added.fairShares).toBeCloseTo(1, 1);
    expect(added.moved).toBeCloseTo(added.fairShares / 21, 10);
    expect(removed?.fairShares).toBeCloseTo(1, 1);
    expect(removed?.moved).toBeCloseTo((removed?.fairShares ?? 0) / 20, 10);
  });

  it('finds fewer replica sets and fewer fatal pairs with fewer vnodes', () => {
    const [few] = measurement({ vnodes: 2 }, 40);
    const [many] = measurement({ vnodes: 32 }, 40);
    expect(few.replicaSets).toBeLessThan(many.replicaSets);
    expect(few.fatalPairs).toBeLessThan(many.fatalPairs);
    expect(many.fatalPairs).toBeLessThanOrEqual(1);
  });

  it('is determined by the seed', () => {
    expect(measurement({}, 10)).toEqual(measurement({}, 10));
    expect(measurement({}, 10, 2)).not.toEqual(measurement({}, 10));
  });

  it('skips the removal for a single node', () => {
    const [alone] = measurement({ replicationFactor: 1 }, 1);
    expect(alone.removed).toBeUndefined();
    expect(alone).toMatchObject({ replicated: 1, replicaSets: 1, fatalPairs: 0 });
  });

  it('has medians of every figure', () => {
    const measurements = [1, 2, 3].map((seed) => measurement({ tokens: 'random' }, 8, seed)[0]);
    const median = medianMeasurement(measurements);
    const middle = measurements.map((one) => one.replicated).sort((a, b) => a - b)[1];
    expect(median.replicated).toBe(middle);
    expect(Object.keys(median)).toEqual(Object.keys(measurements[0] ?? {}));
  });
});
