import { expect, it } from 'vitest';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

it('a request reaches a router once, although the network duplicates messages', async () => {
  const cluster = await BootedCluster.of(3);
  let forwarded = 0;
  await cluster.routers.start('r1', { onRequest: () => (forwarded += 1) });
  const { client } = cluster.client('c1', { endpoints: [clientAddressOf('r1')] });
  await cluster.run(client.put('first', 'v'));
  cluster.network.options = { ...cluster.network.options, duplicates: () => 1 };

  await cluster.run(client.put('second', 'v'));
  await cluster.scheduler.advance(1_000);

  expect(forwarded).toBe(2);
});
