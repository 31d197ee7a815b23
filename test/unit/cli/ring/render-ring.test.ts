import { describe, expect, it } from 'vitest';
import type { RenderOptions } from '../../../../src/cli/output/render-options.js';
import { balanceView } from '../../../../src/cli/ring/balance-view.js';
import { diffView } from '../../../../src/cli/ring/diff-view.js';
import { rangesView } from '../../../../src/cli/ring/ranges-view.js';
import { renderRing } from '../../../../src/cli/ring/render-ring.js';
import { renderBalance } from '../../../../src/cli/ring/render-ring-balance.js';
import { renderDiff } from '../../../../src/cli/ring/render-ring-diff.js';
import { renderRanges } from '../../../../src/cli/ring/render-ring-ranges.js';
import { renderSimulation } from '../../../../src/cli/ring/render-ring-simulate.js';
import { ringSnapshot, type RingResponses } from '../../../../src/cli/ring/ring-snapshot.js';
import { plannedRing } from '../../../../src/cli/ring/show-view.js';
import { simulateView, type Trial } from '../../../../src/cli/ring/simulate-view.js';
import { testGoldenViews } from '../../../support/cli/golden-views.js';
import { PLAIN_OPTIONS } from '../../../support/cli/plain-options.js';
import {
  FEWER,
  JOIN,
  LEAVE,
  plannedResponses,
  REPLACE,
  ringResponses,
  stagedResponses,
} from '../../../support/views/example-ring.js';
import { exampleRing } from '../../../support/views/example-views.js';

type Query = Partial<Parameters<typeof rangesView>[1]>;

function ranges(responses: RingResponses, query: Query, options: RenderOptions): string {
  const { moving = false } = query;
  const whole = { node: undefined, namespace: undefined, ...query, moving };
  return renderRanges(rangesView(ringSnapshot(responses), whole), { moving }, options);
}

function balance(responses: RingResponses, options: RenderOptions): string {
  return renderBalance(balanceView(ringSnapshot(responses), undefined), options);
}

function diff(
  responses: RingResponses,
  namespace: string | undefined,
  options: RenderOptions,
): string {
  return renderDiff(diffView(ringSnapshot(responses), namespace), options);
}

function simulation(
  responses: RingResponses,
  trial: Partial<Trial>,
  options: RenderOptions,
): string {
  const whole: Trial = {
    ...{ add: { count: 0, dc: undefined, racks: [] }, remove: [] },
    ...{ vnodes: undefined, namespace: undefined },
    ...trial,
  };
  return renderSimulation(simulateView(ringSnapshot(responses), whole), options);
}

function shown(responses: RingResponses, all: boolean, options: RenderOptions): string {
  const snapshot = ringSnapshot(responses);
  const some = [{ start: 0, end: 4096, replicas: ['n1', 'n2', 'n3'] }];
  const ring = { ...exampleRing, ranges: all ? some : [] };
  return renderRing(ring, options, plannedRing(snapshot, ring));
}

const TWO = { count: 2, dc: undefined, racks: [] };
const both = plannedResponses(JOIN, LEAVE);
const views: Readonly<Record<string, (options: RenderOptions) => string>> = {
  'ring-ranges': (options) => ranges(ringResponses, {}, options),
  'ring-ranges-node': (options) => ranges(ringResponses, { node: 'n2' }, options),
  'ring-ranges-node-planned': (options) => ranges(both, { node: 'n2' }, options),
  'ring-ranges-moving': (options) => ranges(both, { moving: true }, options),
  'ring-ranges-moving-nothing': (options) => ranges(ringResponses, { moving: true }, options),
  'ring-ranges-joining': (options) => ranges(ringResponses, { node: 'n6' }, options),
  'ring-balance': (options) => balance(ringResponses, options),
  'ring-balance-planned': (options) => balance(both, options),
  'ring-diff': (options) => diff(both, undefined, options),
  'ring-diff-staged': (options) => diff(stagedResponses(JOIN), undefined, options),
  'ring-diff-replace': (options) => diff(plannedResponses(REPLACE), undefined, options),
  'ring-diff-nothing': (options) => diff(ringResponses, undefined, options),
  'ring-diff-fewer': (options) => diff(stagedResponses(FEWER), 'orders', options),
  'ring-diff-other': (options) => diff(stagedResponses(FEWER), undefined, options),
  'ring-simulate': (options) => simulation(ringResponses, { add: TWO, remove: ['n4'] }, options),
  'ring-simulate-fewer': (options) =>
    simulation(ringResponses, { remove: ['n1', 'n2', 'n3'] }, options),
  'ring-simulate-planned': (options) => simulation(both, { add: { ...TWO, count: 1 } }, options),
  'ring-show-planned': (options) => shown(both, false, options),
  'ring-show-staged': (options) => shown(stagedResponses(JOIN, LEAVE), false, options),
  'ring-show-all-planned': (options) => shown(both, true, options),
};

describe('ring output', () => {
  testGoldenViews(views, import.meta.url, [80, 100, 132]);

  it('includes the next owners and the data centre in wide format', () => {
    const wide = { ...PLAIN_OPTIONS, wide: true };

    expect(ranges(both, { node: 'n2' }, wide)).toContain('NEXT OWNERS');
    expect(balance(both, wide)).toMatch(/PRIMARY AFTER.*LOAD/);
    expect(balance(both, wide)).toContain(' dc1 ');
  });
});
