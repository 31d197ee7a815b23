import { expect, it } from 'vitest';
import type { ClientConnection } from '../../../../src/client/transport.js';
import NodeResume from '../../../../src/commands/node/resume.js';
import { runCommand } from '../../../support/cli/run-command.js';
import { BootedCluster } from '../../../support/cluster/booted-cluster.js';

it.each([
  [0, ['resume']],
  [1, ['sync', 'resume']],
])('kv node resume asks a node that is %i epochs behind to %j', async (epochs, wanted) => {
  const cluster = await BootedCluster.of(1);
  const { admin } = cluster.at('n1').node;
  const status = await cluster.run(admin.status());
  const calls: string[] = [];
  const nodes: Partial<ClientConnection> = {
    status: async () => ({
      ...status,
      ring: { ...status.ring, epoch: status.ring.epoch + epochs },
    }),
    describe: async (_, query) => {
      if (query?.sync === true) calls.push('sync');
      return admin.describe();
    },
    drain: async (drained) => {
      calls.push('resume');
      return admin.drain(drained);
    },
  };
  await runCommand(NodeResume, ['n1'], { nodes });
  expect(calls).toEqual(wanted);
});
