import { expect, it } from 'vitest';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import { knownFormats } from '../../support/cluster/known-formats.js';

it('a cluster of two releases is healthy, so an upgrade can wait for that between nodes', async () => {
  const cluster = await ChangingCluster.of(3);
  cluster.observer = {
    launched: (_, env) => ({ ...env, facts: { ...env.facts, release: '9.0.0' } }),
    up: () => undefined,
    failed: () => undefined,
  };
  await cluster.join('n4');
  const status = await cluster.run(cluster.at('n1').node.admin.status());
  expect(status).toMatchObject({ health: 'HEALTHY', alerts: [{ code: 'KV_MIXED_RELEASES' }] });
});

it('a node before the previous release cannot join', async () => {
  const cluster = await ChangingCluster.of(3);
  cluster.observer = knownFormats(new Map([['n4', 11]]));
  const clusterId = cluster.at('n1').node.clusterId();
  const join = { kind: 'join', clusterId, seeds: [peerAddressOf('n1')] } as const;
  expect(await cluster.failure(cluster.start('n4', join))).toMatchObject({
    code: 'KV_FORMAT_UNKNOWN',
    message: expect.stringMatching(/^n4 runs a release before/) as unknown,
  });
  expect(cluster.members('n1')).toHaveLength(3);
});
