import { describe, expect, it } from 'vitest';
import { streamsFacts } from '../../../../src/cli/output/results.js';
import { renderStreams, streamRows } from '../../../../src/cli/rebalance/render-streams.js';
import type { PlanReport } from '../../../../src/core/rebalance/plan-views.js';
import type { PlanView } from '../../../../src/core/rebalance/topology-views.js';
import type { StatusView } from '../../../../src/core/views/status-views.js';
import { PLAIN_OPTIONS } from '../../../support/cli/plain-options.js';
import { report, runningPlan } from '../../../support/views/example-plans.js';
import { exampleStatus } from '../../../support/views/example-views.js';

const MIB = 1024 ** 2;
const from = ['n1', 'n2', 'n3'];
const streams: PlanReport['streams'] = [
  { namespace: 'default', from, to: ['n6'], ranges: 37, movedBytes: 120 * MIB, forMs: 15_000 },
  { namespace: 'sessions', from, to: [], ranges: 1, movedBytes: 0, forMs: 200 },
];

/** A cluster in which n6 reports these streams. Pass null for no running plan. */
function moving(
  reported: Partial<PlanReport> = { streams },
  plan: PlanView | null = runningPlan().plan,
): StatusView {
  return {
    ...exampleStatus,
    plan: plan ?? undefined,
    nodes: exampleStatus.nodes.map((node) =>
      node.name === 'n6' && node.report !== undefined
        ? { ...node, report: { ...node.report, planReport: report(reported) } }
        : node,
    ),
  };
}

describe('the stream list', () => {
  it('has one row per group of ranges, with its rate', () => {
    expect(renderStreams(moving(), PLAIN_OPTIONS)).toMatchInlineSnapshot(`
      "ON  FROM      TO  NAMESPACE    MOVED       RATE    AGE
      n6  n1 n2 n3  n6  default    120 MiB  8.0 MiB/s    15s
      n6  n1 n2 n3  -   sessions       0 B          -  200ms
      at most 64 MiB/s per receiving node
      "
    `);
  });

  it('shows once per node why it is throttled', () => {
    const slowedBy = 'n1 keeps clients waiting';
    expect(renderStreams(moving({ streams, slowedBy }), PLAIN_OPTIONS)).toContain(
      '\nn6 is throttled: n1 keeps clients waiting\nat most',
    );
  });

  it('is empty without a plan and ignores streams of another plan', () => {
    const none = 'no active streams: no plan is running\nat most 64 MiB/s per receiving node\n';
    expect(renderStreams(moving({}, null), PLAIN_OPTIONS)).toBe(none);
    const other = renderStreams(moving({ streams, plan: 12 }), PLAIN_OPTIONS);
    expect(other).toMatch(/^no active streams: plan p-43 \(n6 joins, n5 leaves\), write-both\n/);
  });

  it('explains why no data is moving', () => {
    const { plan } = runningPlan({ paused: true });
    expect(renderStreams(moving({}, plan), PLAIN_OPTIONS)).toContain('\npaused by an operator\n');
  });

  it('includes rates and unresponsive nodes in JSON', () => {
    const { result, partial } = streamsFacts(moving(), streamRows(moving()));
    expect(result).toMatchObject({
      job: 'p-43',
      limitBytesPerSecond: 64 * MIB,
      streams: [
        { node: 'n6', to: ['n6'], bytesPerSecond: 8 * MIB },
        { node: 'n6', namespace: 'sessions', bytesPerSecond: undefined },
      ],
    });
    expect(partial).toMatchObject([{ node: 'n4' }]);
  });
});
