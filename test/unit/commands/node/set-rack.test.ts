import { expect, it } from 'vitest';
import { transitionOf } from '../../../../src/cli/ring/pending-transition.js';
import { ringSnapshot } from '../../../../src/cli/ring/ring-snapshot.js';
import NodeSetRack from '../../../../src/commands/node/set-rack.js';
import type { TopologyChange } from '../../../../src/core/rebalance/topology-views.js';
import type { NodeView } from '../../../../src/core/views/node-views.js';
import { stagedPlan } from '../../../support/views/example-plans.js';
import { ringResponses } from '../../../support/views/example-ring.js';
import { runCommand } from '../../../support/cli/run-command.js';

const { described, status } = ringResponses;
const first = status.nodes[0]!;
const node = (name: string, startedRack?: string): NodeView => {
  return { ...first, name, rack: 'a', report: first.report && { ...first.report, startedRack } };
};

async function run(words: string, last = node('n2', 'b')) {
  const changes: TopologyChange[] = [];
  const result = await runCommand(NodeSetRack, [...words.split(' '), '--dry-run'], {
    nodes: {
      describe: async () => ({ ...described, nodeId: described.nodes[0]!.nodeId }),
      status: async () => ({ ...status, nodes: [node('n1', 'a'), last] }),
      changeTopology: async ({ change }) => {
        changes.push(change);
        return stagedPlan;
      },
    },
  });
  return { changes, ...result };
}

it.each([
  ['n1,n2=c', [{ n1: 'c', n2: 'c' }]],
  ['n1=a n2=c', [{ n2: 'c' }]],
  ['--as-started', [{ n2: 'b' }]],
  ['n1=a', []],
])('kv node set-rack %s asks only for the racks that change', async (words, wanted) => {
  expect((await run(words)).changes).toEqual(
    wanted.map((racks) => ({ action: 'set-racks', racks })),
  );
});

it.each(['--yes', 'n1 b', 'n1=', '=b', 'n1=b/c', 'n1=b,n2=c', 'n1=b n1=c', 'n1=b --as-started'])(
  'kv node set-rack %s is a usage error',
  async (words) => {
    expect(await run(words)).toMatchObject({ exit: 2, changes: [] });
  },
);

it.each([['cannot read the --rack of n2', { ...node('n2'), report: undefined }]])(
  '--as-started is refused with "%s"',
  async (text, last) => {
    const { exit, stderr } = await run('--as-started', last);
    expect([exit, stderr]).toEqual([6, expect.stringContaining(text)]);
  },
);

it('the ring commands see the new rack, and no node that joins', () => {
  const staged = [{ ...stagedPlan.staged[0]!, kind: 'rebalance', node: 'n1', rack: 'z' } as const];
  const { pending } = ringSnapshot({ ...ringResponses, status: { ...status, staged } });
  expect(pending?.layout.members.find(({ name }) => name === 'n1')?.rack).toBe('z');
  expect(transitionOf(staged, 'n1')).toBeUndefined();
});
