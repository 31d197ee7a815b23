import { describe, expect, it } from 'vitest';
import type { ClientConnection } from '../../../../src/client/transport.js';
import JobWatch from '../../../../src/commands/job/watch.js';
import { KvError } from '../../../../src/core/errors.js';
import { jobOf } from '../../../../src/core/rebalance/topology-plan.js';
import type { TopologyView } from '../../../../src/core/rebalance/topology-views.js';
import { runCommand } from '../../../support/cli/run-command.js';
import { skippingTime } from '../../../support/cli/skipping-time.js';
import { ChangingCluster } from '../../../support/cluster/changing-cluster.js';
import { defined } from '../../../support/defined.js';
import { DESCRIBE } from '../../../support/views/every-field.js';
import { noPlan, runningPlan } from '../../../support/views/example-plans.js';

const ENDED: TopologyView = {
  ...noPlan,
  ...{ epoch: 50, ended: [{ id: 43, end: 'done', epoch: 50, changes: ['n6 joins'] }] },
};
const members = ['n1', 'n2'].map((name) => ({
  ...defined(DESCRIBE.nodes[0]),
  ...({ nodeId: name, name, membership: 'normal', addressHost: name, clientPort: 7400 } as const),
}));
const described = { ...DESCRIBE, nodes: members };

type Node = Pick<ClientConnection, 'describe' | 'topology'>;

/** Watches a plan through n1. After the request that finds it, the nodes respond as `later` says. */
function watch(later: (host: string) => Partial<Node>, first: TopologyView = runningPlan()) {
  let isFound = false;
  const find: Node = {
    describe: async () => described,
    topology: async () => ((isFound = true), first),
  };
  const nodes = (host: string): Node => {
    const node = (): Node => (isFound ? { ...find, ...later(host) } : find);
    return { describe: (ms) => node().describe(ms), topology: (ms) => node().topology(ms) };
  };
  return runCommand(JobWatch, [jobOf(defined(first.plan)), '-o', 'ndjson'], { nodes });
}

describe('an aborted plan watch', () => {
  it('reports nothing more, even for a response in flight', async () => {
    const topology = async () => (process.emit('SIGINT'), runningPlan());
    expect(await watch(() => ({ topology }))).toMatchObject({ exit: 130, stdout: '' });
  });
});

describe('a cancelled rebalance', () => {
  it('is reported as cancelled, although membership does not show it', async () => {
    const cluster = await ChangingCluster.of(3);
    const member = cluster.view('n1').metadata.members.find(({ name }) => name === 'n1');
    const moves = (member?.tokens ?? []).slice(0, 1).map((token) => ({ token, to: 'n2' }));
    const begun = await cluster.change('n1', { action: 'rebalance', moves }, { commit: true });
    await cluster.change('n1', { action: 'cancel', plan: defined(begun.plan).id });
    const topology = () => cluster.run(cluster.at('n1').node.admin.topology.view());
    const { stdout } = await watch(() => ({ topology }), begun);
    expect(JSON.parse(stdout)).toMatchObject({ result: { end: 'cancelled' } });
  });
});

describe('a watch whose node leaves', () => {
  it.each(['KV_IDENTITY_REMOVED', 'KV_CLUSTER_MISMATCH', 'KV_ANSWER_LOST'] as const)(
    'moves to another member after %s',
    async (code) => {
      const { exit } = await watch((host) => ({
        topology: () =>
          host === 'n1' ? Promise.reject(new KvError(code, 'gone')) : Promise.resolve(ENDED),
      }));
      expect(exit).toBeUndefined();
    },
  );

  it('does not take the outcome from another cluster at the same addresses', async () => {
    const skip = skippingTime();
    const foreign = {
      describe: async () => (skip(20_000), { ...described, clusterId: '0000000000000000' }),
      topology: async () => ENDED,
    };
    const stopping = {
      topology: () => (skip(1), Promise.reject(new KvError('KV_UNREACHABLE', 'stopped'))),
    };
    expect(await watch(() => (skip(0) === 0 ? stopping : foreign))).toMatchObject({ exit: 69 });
  });
});

it('the watch of a plan that a rollback has removed ends with a code', async () => {
  const skip = skippingTime();
  const topology = async () => (skip(40_000), { ...noPlan, epoch: 3 });
  const { stdout } = await watch(() => ({ topology }));
  expect(JSON.parse(stdout)).toMatchObject({ error: { code: 'KV_UNAVAILABLE' } });
  expect(stdout).toContain('does not know plan p-43');
});
