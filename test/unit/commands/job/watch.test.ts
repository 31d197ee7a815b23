import { describe, expect, it } from 'vitest';
import type { ClientConnection } from '../../../../src/client/transport.js';
import JobWatch from '../../../../src/commands/job/watch.js';
import { KvError } from '../../../../src/core/errors.js';
import type { TopologyView } from '../../../../src/core/rebalance/topology-views.js';
import type { DescribeView } from '../../../../src/core/views/describe-views.js';
import { noPlan, runningPlan } from '../../../support/views/example-plans.js';
import { runCommand } from '../../../support/cli/run-command.js';
import { skippingTime } from '../../../support/cli/skipping-time.js';

const running = runningPlan();
const ended: TopologyView = {
  ...noPlan,
  ...{ epoch: 50, ended: [{ id: 43, end: 'done', epoch: 50, changes: ['n6 joins'] }] },
};
const described: DescribeView = {
  ...{ clusterId: '62f6634b3ba8efda', cluster: 'orders-prod', nodeId: 'a1', name: 'n1' },
  ...{ release: '1.4.2', epoch: 42, opened: true, replicationFactor: 3, valueBytesMax: 1024 },
  nodes: [
    {
      ...{ nodeId: 'a1', name: 'n1', membership: 'normal', liveness: 'up' },
      ...{ host: 'host-n1', rack: 'a', dc: 'dc1', addressHost: 'n1', tokens: [] },
      ...{ clientPort: 7400, peerPort: 8400, httpPort: 9400, plannedTokens: [] },
    },
  ],
  namespaces: [],
};

/** A node that returns these topology views in order and then stops responding. */
function saying(
  views: readonly (TopologyView | undefined)[],
  silent: () => void = () => undefined,
): Partial<ClientConnection> {
  const left = [...views];
  return {
    describe: async () => described,
    topology: async () => {
      const view = left.shift();
      if (view !== undefined) return view;
      silent();
      throw new KvError('KV_UNREACHABLE', 'n1:7400: no response');
    },
  };
}

describe('watching a plan while no node responds', () => {
  it('draws progress below the warning, not over it', async () => {
    const skip = skippingTime();
    // The first request finds the plan; the rest watch it.
    const nodes = saying([running, running, running, undefined, running, ended], () => skip(3_000));
    const { stderr, exit } = await runCommand(JobWatch, ['p-43'], { nodes, onTerminal: true });
    expect(exit).toBeUndefined();
    const [, after = ''] = stderr.split(
      'retrying while the plan continues\nThe cluster is responding again.\n',
    );
    expect(after).not.toBe('');
    expect(after.startsWith('\x1b[')).toBe(false);
  });

  it('times out without reporting the plan as failed', async () => {
    const skip = skippingTime();
    const nodes = saying([running, running], () => skip(61_000));
    const { stderr, exit } = await runCommand(JobWatch, ['p-43'], { nodes });
    expect(stderr).toContain('n1:7400: no response; plan p-43 continues\n  outcome  unknown');
    expect(stderr).toContain(
      'try      kv job watch p-43 -e n1:7400\n           kv status -e n1:7400\n',
    );
    expect(exit).toBe(69);
  });
});
