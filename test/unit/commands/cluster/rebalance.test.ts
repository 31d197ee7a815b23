import { afterEach, expect, it, vi } from 'vitest';
import ClusterRebalance from '../../../../src/commands/cluster/rebalance.js';
import RingBalance from '../../../../src/commands/ring/balance.js';
import { stagedPlan } from '../../../support/views/example-plans.js';
import { ringResponses } from '../../../support/views/example-ring.js';
import { runCommand } from '../../../support/cli/run-command.js';

/** Vnodes move only within a rack, so all nodes share one. */
const described = {
  ...ringResponses.described,
  nodeId: ringResponses.described.nodes[0]!.nodeId,
  nodes: ringResponses.described.nodes.map((node) => ({ ...node, rack: 'a', host: node.name })),
};
const nodes = {
  describe: async () => described,
  namespaces: async () => ringResponses.namespaces,
  status: async () => ringResponses.status,
  changeTopology: async () => stagedPlan,
};

afterEach(() => {
  vi.unstubAllEnvs();
});

it('kv cluster rebalance --stage asks to stage the change, not to start it', async () => {
  const { stderr } = await runCommand(
    ClusterRebalance,
    ['--stage', '--within', '1', '--no-input'],
    { nodes },
  );
  expect(stderr).toContain('Stage this change?');
});

it.each([
  ['orders', 'default', ' -n default'],
  ['default', 'orders', ' -n orders'],
  ['', 'default', ''],
])(
  'advice stays in the namespace with KV_NAMESPACE=%s and -n %s',
  async (variable, flag, added) => {
    vi.stubEnv('KV_NAMESPACE', variable);
    const { stdout } = await runCommand(RingBalance, ['-n', flag], { nodes });
    expect(stdout).toContain(`kv ring ranges${added} -e n1:7400\n`);
  },
);
