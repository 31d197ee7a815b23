import { describe, expect, it } from 'vitest';
import { planOfJob } from '../../../../src/cli/rebalance/plan-job.js';
import { noPlan, runningPlan } from '../../../support/views/example-plans.js';

describe('looking up a plan by id', () => {
  it('reports the outcome if the plan has ended', () => {
    const view = {
      ...noPlan,
      ended: [
        { id: 3, end: 'cancelled', epoch: 9, changes: ['n5 joins'] },
        { id: 11, end: 'done', epoch: 20, changes: ['n6 joins', 'n5 leaves'] },
      ] as const,
    };
    const refused = (message: string): unknown =>
      expect.objectContaining({ code: 'KV_USAGE', message });

    expect(() => planOfJob(view, 'p-3')).toThrow(
      refused('p-3 is not running: it was cancelled (n5 joins)'),
    );
    expect(() => planOfJob(view, 'p-11')).toThrow(
      refused('p-11 is not running: it is done (n6 joins, n5 leaves)'),
    );
    expect(() => planOfJob(view, 'p-4')).toThrow(
      refused('plan p-4 is not running: it has ended or never existed'),
    );
    expect(planOfJob(runningPlan(), 'p-43').id).toBe(43);
  });
});
