import { expect, it } from 'vitest';
import { joinProgress } from '../../../../src/cli/rebalance/join-progress.js';
import { defined } from '../../../support/defined.js';
import { DESCRIBE } from '../../../support/views/every-field.js';
import { noPlan } from '../../../support/views/example-plans.js';
import { JOIN, LEAVE } from '../../../support/views/example-ring.js';
import { TOPOLOGY } from '../../../support/views/example-topology.js';

const others = [
  { name: 'n1' },
  { name: 'n2', liveness: 'down' },
  { name: 'n3', membership: 'leaving' },
  { name: 'n4', membership: 'removed' },
  { name: 'n6', membership: 'joining' },
  { name: 'n7', membership: 'joining' },
] as const;
const cluster = { ...DESCRIBE, nodes: others.map((one) => ({ ...DESCRIBE.nodes[0]!, ...one })) };
const waiting = { ...noPlan, staged: [JOIN, { ...JOIN, node: 'n7' }] };
const running = { ...noPlan, plan: { ...defined(TOPOLOGY.plan), id: 9, changes: [JOIN] } };

it.each([
  ['n7 n6', undefined, waiting],
  ['n1 n6 n7', undefined, waiting],
  ['n1', 'done', waiting],
  ['n1 n6', 'running', running],
])('the progress of %s is %s', (names, progress, view) => {
  expect(joinProgress(names.split(' '), view, cluster)).toBe(progress);
});

it.each([
  ['n9', 'KV_USAGE', 'kv node join n6 n7', waiting],
  ['n4', 'KV_USAGE', 'kv help node start', noPlan],
  ['n6', 'KV_PLAN_REFUSED', 'kv node join n6 n7', waiting],
  ['n6', 'KV_PLAN_REFUSED', 'kv cluster commit', { ...noPlan, staged: [JOIN, LEAVE] }],
  ['n7', 'KV_PLAN_REFUSED', 'kv job watch p-9', running],
  ['n2', 'KV_PLAN_REFUSED', 'kv node show n2', noPlan],
  ['n3', 'KV_PLAN_REFUSED', 'kv job list', noPlan],
])('%s gets %s, and the advice %s', (...[name, code, hint, view]) => {
  const hints: unknown = expect.arrayContaining([hint]);
  expect(() => joinProgress([name], view, cluster)).toThrow(
    expect.objectContaining({ code, hints }),
  );
});
