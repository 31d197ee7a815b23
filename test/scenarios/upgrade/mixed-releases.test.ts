import { expect, it } from 'vitest';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';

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
