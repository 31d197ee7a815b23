import { describe, expect, it } from 'vitest';
import { planEnd, type AfterPlan } from '../../../../src/cli/rebalance/plan-end.js';
import { planOfJob } from '../../../../src/cli/rebalance/plan-job.js';
import { CHANGES, noPlan, runningPlan } from '../../../support/views/example-plans.js';

const [join, leave, remove, replace, replication] = CHANGES;

function after(
  nodes: Readonly<Record<string, AfterPlan['nodes'][number]['membership']>>,
  copies: Readonly<Record<string, number>> = {},
): AfterPlan {
  return {
    nodes: Object.entries(nodes).map(([name, membership]) => ({ name, membership })),
    namespaces: [{ name: 'orders', replication: copies }],
  };
}

describe('a plan that has ended', () => {
  it('is done if all its changes took effect', () => {
    const made = after(
      { n4: 'removed', n5: 'removed', n6: 'normal', n7: 'normal' },
      { dc1: 3, dc2: 2 },
    );
    expect(planEnd(CHANGES, made)).toBe('done');
  });

  it('was cancelled if any change did not', () => {
    expect(planEnd([join], after({ n6: 'removed' }))).toBe('cancelled');
    expect(planEnd([replace], after({ n4: 'normal', n7: 'removed' }))).toBe('cancelled');
    expect(planEnd([leave], after({ n5: 'normal' }))).toBe('cancelled');
    expect(planEnd([remove], after({ n4: 'normal' }))).toBe('cancelled');
    expect(planEnd([replication], after({}, { dc1: 3 }))).toBe('cancelled');
  });

  it('is judged by the original node if a new node reuses the name', () => {
    const nodes = [
      { name: 'n5', membership: 'removed' },
      { name: 'n5', membership: 'joining' },
    ] as const;
    expect(planEnd([leave], { nodes, namespaces: [] })).toBe('done');
    expect(planEnd([{ ...join, node: 'n5' }], { nodes, namespaces: [] })).toBe('cancelled');
  });

  it('cannot be looked up as a running job', () => {
    const running = runningPlan();
    expect(planOfJob(running, 'p-43')).toBe(running.plan);
    const find = (job: string) => () => planOfJob(noPlan, job);
    expect(find('p-43')).toThrow('plan p-43 is not running');
  });
});
