import { describe, expect, it } from 'vitest';
import type { TopologyPlan } from '../../../../src/core/rebalance/topology-plan.js';
import { PlanState } from '../../../../src/node/rebalance/plan-state.js';

const PLAN: TopologyPlan = {
  id: 7,
  step: 'write-both',
  stepEpoch: 8,
  changes: [],
  paused: false,
};

function halfDone(): PlanState {
  const state = new PlanState(PLAN, undefined);
  state.ranges = 10;
  state.rangesDone = 4;
  state.finish('group');
  state.end();
  return state;
}

describe("a node's progress in a step", () => {
  it('survives a pause', () => {
    const state = new PlanState(PLAN, halfDone());
    expect(state.signal.aborted).toBe(false);
    expect(state.has('group')).toBe(true);
    expect(state.report(0, '')).toMatchObject({ ranges: 10, rangesDone: 4 });
  });

  it.each([
    ['another step', { ...PLAN, stepEpoch: 9 }],
    ['another plan', { ...PLAN, id: 9 }],
  ])('does not carry over to %s', (_, plan) => {
    const state = new PlanState(plan, halfDone());
    expect(state.has('group')).toBe(false);
    expect(state.report(0, '')).toMatchObject({ ranges: 0, rangesDone: 0 });
  });
});
