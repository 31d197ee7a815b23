import { describe, expect, it } from 'vitest';
import { renderCluster } from '../../../../src/cli/cluster/render-cluster.js';
import type { RenderOptions } from '../../../../src/cli/output/render-options.js';
import { discardedText, waitingText } from '../../../../src/cli/rebalance/plan-text.js';
import { renderPlan } from '../../../../src/cli/rebalance/render-plan.js';
import {
  planChangeCommands,
  planChangeLines,
} from '../../../../src/cli/rebalance/render-plan-change.js';
import { planJobs, renderJobRows } from '../../../../src/cli/job/job-list.js';
import { planFrame } from '../../../../src/cli/rebalance/render-plan-progress.js';
import { jobLine } from '../../../../src/wording/job-progress.js';
import { stagedCommands } from '../../../../src/wording/plan-text.js';
import type { PlanCheck } from '../../../../src/core/rebalance/topology-views.js';
import type { StatusView } from '../../../../src/core/views/status-views.js';
import { testGoldenViews } from '../../../support/cli/golden-views.js';
import { PLAIN_OPTIONS } from '../../../support/cli/plain-options.js';
import {
  CHANGES,
  noPlan,
  report,
  runningPlan,
  stagedPlan,
} from '../../../support/views/example-plans.js';
import { exampleStatus } from '../../../support/views/example-views.js';

const NEXT = ['kv ring balance', 'kv ring simulate --add 1'];
const next = stagedCommands(stagedPlan.preview?.checks ?? [], 'enabled');
const running = runningPlan();
const status: StatusView = {
  ...exampleStatus,
  staged: stagedPlan.staged,
  plan: running.plan,
  nodes: exampleStatus.nodes.map((node) =>
    node.name === 'n6' && node.report !== undefined
      ? { ...node, report: { ...node.report, planReport: report() } }
      : node,
  ),
};
const jobs = planJobs(running);
const planLine = (view: Parameters<typeof planJobs>[0]): string => jobLine(planJobs(view)[0]!);

const views: Readonly<Record<string, (options: RenderOptions) => string>> = {
  'plan-none': (options) => renderPlan(noPlan, { checks: 'strict', next: NEXT }, options),
  'plan-staged': (options) => renderPlan(stagedPlan, { checks: 'enabled', next }, options),
  'plan-running': (options) => renderPlan(running, { checks: 'strict', next: [] }, options),
  'plan-frame': (options) => planFrame(running, options),
  'plan-jobs': (options) => renderJobRows(jobs, [], options),
  cluster: (options) => renderCluster({ ...status, replicationFactor: 1 }, 3, options),
};

it('a check that passes by giving up data is a warning', () => {
  const checks: PlanCheck[] = [
    { name: 'quorum', passed: true, message: 'lost', code: 'KV_IRREVERSIBLE' },
  ];
  const view = { ...stagedPlan, preview: stagedPlan.preview && { ...stagedPlan.preview, checks } };
  expect(renderPlan(view, { checks: 'strict', next: [] }, PLAIN_OPTIONS)).toMatch(/WARN +lost/);
});

describe('plan output', () => {
  testGoldenViews(views, import.meta.url, [80]);

  it.each([
    [{ copiedRanges: 0, movedBytes: 0 }, '640 of 768 ranges, and nothing is copied'],
    [{ copiedRanges: 12, movedBytes: 0 }, '640 of 768 ranges, of which 12 are copied'],
  ])('omits the time estimate when no bytes are known to move: %j', (figures, message) => {
    const preview = stagedPlan.preview && { ...stagedPlan.preview, ...figures };
    const frame = { checks: 'enabled', next } as const;
    const text = renderPlan({ ...stagedPlan, preview }, frame, PLAIN_OPTIONS);
    expect(text).toContain(`${message}\n`);
  });

  it('shows a failed check as FAIL if it is enforced and WARN otherwise', () => {
    const text = (checks: 'strict' | 'enabled'): string =>
      renderPlan(stagedPlan, { checks, next: [] }, PLAIN_OPTIONS);
    expect(text('enabled')).toContain('WARN  n4 is not up\n');
    expect(text('strict')).toContain('FAIL  n4 is not up\n');
  });

  it('suggests a commit only if it would be accepted', () => {
    const failed = (...checks: PlanCheck['name'][]): PlanCheck[] =>
      checks.map((name) => ({ name, passed: false, message: '' }));
    expect(stagedCommands(failed('maintenance'), 'strict')).toEqual(['kv cluster commit']);
    const enabled = 'kv cluster commit --checks enabled';
    expect(stagedCommands(failed('up'), 'strict')).toEqual(['kv status']);
    expect(stagedCommands(failed('up'), 'enabled')).toEqual([enabled]);
    expect(stagedCommands(failed('up', 'dead'), 'strict')).toEqual(['kv status']);
  });

  it('does not label a dry run as staged', () => {
    const frame = { checks: 'strict', next: [], isTried: true } as const;
    expect(renderPlan(stagedPlan, frame, PLAIN_OPTIONS)).toMatch(/^changes {2}n6 joins\n/);
  });

  it('shows whether a pause, the driver or a node explains a wait', () => {
    const of = (...[plan, figures]: Parameters<typeof runningPlan>): string =>
      planFrame(runningPlan(plan, figures), PLAIN_OPTIONS);
    expect(of({ paused: true })).toContain('\npaused by an operator\n');
    expect(of({ paused: true, pausedFor: 'n6' })).toContain(
      '\npaused: joining node n6 is down; start it or cancel the plan\n',
    );
    expect(of({ waitsFor: 'n6: too few owners' })).toContain('\nwaiting for n6: too few owners\n');
    const reported = of({ waitsFor: '' }, { waitsFor: 'the step has not reached n2' });
    expect(reported).toContain('\nwaiting for n6: the step has not reached n2\n');
    expect(of({ waitsFor: '' })).not.toContain('waiting');
  });

  it('is one line without a terminal', () => {
    expect(planLine(running)).toEqual(
      expect.stringMatching(
        /^p-43 write-both \[#{6}\.{4}\] 62% {2}\d+ of \d+ ranges {2}161 GiB {2}n6 joins/,
      ),
    );
    expect(planLine(runningPlan({ step: 'prepare' }, { ranges: 0, movedBytes: 0 }))).toBe(
      'p-43 prepare  n6 joins, n5 leaves',
    );
  });

  it('counts only progress in the current step', () => {
    const lagging = report({ stepEpoch: 43, ranges: 100, rangesDone: 100 });
    const { plan, preview } = runningPlan();
    const nodes = preview.nodes.map((node) =>
      node.node === 'n1' ? { ...node, report: lagging } : node,
    );
    const line = planLine({ plan, preview: { ...preview, nodes } });
    expect(line).toMatch(/ 62% .* 161 GiB/);
  });

  it('describes each kind of staged change', () => {
    expect(waitingText(CHANGES).split(', ')).toEqual([
      'n6 is staged to join',
      'n5 is staged to leave',
      'n4 is staged to be removed',
      'n7 is staged to replace n4',
      'namespace orders is staged to have dc1=3,dc2=2 replicas',
    ]);
  });
});

describe('discard output', () => {
  it('explains that joining nodes will exit and how to retry', () => {
    const [joins, leaves, , replaces] = CHANGES;
    expect(discardedText([leaves], 80)).toBe('Discarded: n5 leaves.\n');
    expect(discardedText([joins, leaves], 80)).toBe(
      `Discarded: n6 joins, n5 leaves.
  n6 will exit; to retry, start it with --join (you can reuse its directory)
`,
    );
    expect(discardedText([joins, replaces], 80)).toBe(
      `Discarded: n6 joins, n7 replaces n4.
  n6 n7 will exit; to retry, start them with --join (directories are reusable)
`,
    );
  });
});

describe('the status while the ring changes', () => {
  it('shows staged changes, plan progress and follow-up commands', () => {
    expect(planChangeLines(status, PLAIN_OPTIONS)).toEqual([
      'n6 is staged to join, n5 is staged to leave',
      'plan p-43: write-both, 62% done, waiting for n6',
    ]);
    expect(planChangeCommands(status)).toEqual(['kv cluster plan', 'kv job watch p-43']);
    expect(planChangeLines(exampleStatus, PLAIN_OPTIONS)).toEqual([]);
  });
});

describe('a list of jobs', () => {
  it('reports that no jobs are running and names unresponsive nodes', () => {
    expect(renderJobRows([], [], PLAIN_OPTIONS)).toBe('no running jobs\n');
    const missing = [{ node: 'n2', error: { code: 'KV_UNREACHABLE', message: '' } }];
    expect(renderJobRows([], missing, PLAIN_OPTIONS)).toBe('no running jobs; n2 did not respond\n');
  });
});
