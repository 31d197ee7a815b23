import { expect, it } from 'vitest';
import NamespaceCreate from '../../../../src/commands/namespace/create.js';
import { KvError } from '../../../../src/core/errors.js';
import type { NamespaceChange } from '../../../../src/core/views/namespace-views.js';
import { runCommand } from '../../../support/cli/run-command.js';
import { DESCRIBE } from '../../../support/views/every-field.js';
import { healthyStatus } from '../../../support/views/example-views.js';

const redis = { address: '', connections: 0, commandsPerSecond: 0, namespace: 'cache' };
const status = {
  ...healthyStatus,
  nodes: healthyStatus.nodes.map((node) => ({
    ...node,
    report: node.report && { ...node.report, redis },
  })),
};

it.each([
  ['redis', 'serial'],
  ['redis-15', 'serial'],
  ['cache', 'serial'],
  ['cache-2', 'serial'],
  ['redis-16', 'lww'],
  ['orders', 'lww'],
  ['redis --mode lww', 'lww'],
])('kv namespace create %s asks for mode %s', async (words, mode) => {
  const changes: NamespaceChange[] = [];
  const nodes = {
    status: async () => status,
    describe: async () => ({ ...DESCRIBE, clusterId: status.clusterId }),
    changeNamespace: async (change: NamespaceChange) => {
      changes.push(change);
      throw new KvError('KV_NAMESPACE_EXISTS', 'it exists');
    },
  };
  await runCommand(NamespaceCreate, words.split(' '), { nodes });
  expect(changes).toMatchObject([{ namespace: { mode } }]);
});
