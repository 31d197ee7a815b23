import type { RingLayout, TokenChoice } from '../../sim/ring/ring-layout.js';
import {
  medianMeasurement,
  measureRingGrowth,
  type RingMeasurement,
} from '../../sim/ring/ring-measurement.js';
import type { ReportProgress } from './report-progress.js';

export interface RingPlan extends Omit<RingLayout, 'tokens'> {
  readonly nodes: number;
  readonly seeds: readonly number[];
}

/**
 * Compares a ring using the real token allocator with one using random tokens. Results are medians
 * across seeds.
 */
export interface RingReport extends RingPlan {
  readonly allocated: RingMeasurement;
  readonly random: RingMeasurement;
}

/** Grows and measures both rings for every seed. */
export async function measureRing(
  plan: RingPlan,
  reportProgress: ReportProgress,
): Promise<RingReport> {
  const allocated = await measureAll(plan, 'allocated', reportProgress);
  return { ...plan, allocated, random: await measureAll(plan, 'random', reportProgress) };
}

async function measureAll(
  plan: RingPlan,
  tokens: TokenChoice,
  reportProgress: ReportProgress,
): Promise<RingMeasurement> {
  const measurements: RingMeasurement[] = [];
  for (const seed of plan.seeds) {
    const joins = measureRingGrowth({ layout: { ...plan, tokens }, nodes: plan.nodes, seed });
    let step = joins.next();
    for (; step.done !== true; step = joins.next()) {
      const joined = step.value;
      await reportProgress(
        () => `${tokens} tokens, seed ${seed}: ${joined} of ${plan.nodes + 1} nodes`,
      );
    }
    measurements.push(step.value);
  }
  return medianMeasurement(measurements);
}
