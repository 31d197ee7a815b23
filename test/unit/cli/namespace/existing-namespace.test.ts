import { expect, it } from 'vitest';
import NamespaceCreate from '../../../../src/commands/namespace/create.js';
import { KvError } from '../../../../src/core/errors.js';
import type { NamespaceView } from '../../../../src/core/views/namespace-views.js';
import { runCommand } from '../../../support/cli/run-command.js';
import { DESCRIBE } from '../../../support/views/every-field.js';
import { healthyStatus } from '../../../support/views/example-views.js';

const APP: NamespaceView = {
  name: 'app',
  id: 4,
  mode: 'serial',
  home: undefined,
  replication: { dc1: 3 },
  copies: { dc1: 3 },
  defaultLevel: 'serial',
  defaultTtlMs: 3_600_000,
};

/** The first attempt finds the name taken, and then the node lists these namespaces. */
function create(flags: string, namespaces = [APP]): ReturnType<typeof runCommand> {
  const view = { cluster: 'c', epoch: 9 };
  let attempts = 0;
  const nodes = {
    status: async () => healthyStatus,
    describe: async () => ({ ...DESCRIBE, clusterId: healthyStatus.clusterId }),
    namespaces: async () => ({ viewedFrom: 'n1', namespaces, ...view }),
    changeNamespace: async () => {
      if (++attempts === 1) throw new KvError('KV_NAMESPACE_EXISTS', 'it exists');
      return { node: 'n1', namespace: APP, behind: [], ...view };
    },
  };
  return runCommand(NamespaceCreate, `app ${flags}`.split(' '), { nodes });
}

it.each(['', ' --mode serial --default-ttl 60m --replication dc1=3 --limit off'])(
  '--if-not-exists%s accepts a namespace that has those settings',
  async (flags) => {
    const { exit, stdout } = await create(`--if-not-exists${flags}`);
    expect([exit, stdout.split('\n')[0]]).toEqual([undefined, 'app already exists']);
  },
);

it.each([
  ['--mode lww', '--mode serial instead of lww'],
  ['--mode serial --home dc1', '--home none instead of dc1'],
  ['--replication dc1=2', '--replication dc1=3 instead of dc1=2'],
  ['--default-ttl 2h', '--default-ttl 1h instead of 2h'],
  ['--changes 1h', '--changes off instead of 1h'],
])('--if-not-exists %s refuses a namespace that differs', async (flags, difference) => {
  const { stdout } = await create(`--if-not-exists --json ${flags}`);
  expect(JSON.parse(stdout)).toMatchObject({ error: { code: 'KV_NAMESPACE_EXISTS' } });
  expect(stdout).toContain(difference);
});

it('--if-not-exists creates a namespace that was dropped meanwhile', async () => {
  expect((await create('--if-not-exists', [])).stdout).toMatch(/^created app/);
});

it('without --if-not-exists, an existing namespace is an error', async () => {
  expect((await create('--mode serial')).stderr).toContain('it exists');
});
