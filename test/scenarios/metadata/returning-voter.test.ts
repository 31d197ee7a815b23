import { expect, it } from 'vitest';
import type { NodeAddresses } from '../../../src/core/metadata/cluster-metadata.js';
import { addressesOf } from '../../../src/sim/sim-machine.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

/** Start options with new ports, so that the restarted node has a metadata change to propose. */
function movedOf(name: string): { readonly vnodes: number; readonly addresses: NodeAddresses } {
  return { vnodes: 16, addresses: { ...addressesOf(name), clientPort: 17_400, httpPort: 17_402 } };
}

it('a returning sole voter decides nothing until it has caught up', async () => {
  const cluster = await BootedCluster.of(2, 11);
  await cluster.execute('n1', { kind: 'put', key: 'k', value: 'v' });
  expect(cluster.view('n2').metadata.voters).toEqual([cluster.at('n1').node.nodeId]);
  cluster.kill('n1');
  await cluster.until(() => cluster.sees('n2', 'n1') === 'down');
  const change = { action: 'recover', isMinorityMeant: true } as const;
  const order = { change, checks: 'strict', commit: false, dryRun: false } as const;
  await cluster.run(cluster.at('n2').node.admin.topology.change(order, 5_000));

  // Its stale metadata would let it decide alone.
  cluster.startOptions = movedOf('n1');
  await cluster.start('n1');
  await cluster.until(() => cluster.isSettled(2));
  await cluster.scheduler.advance(10_000);
  for (const name of ['n1', 'n2']) {
    const { recoveries, members } = cluster.view(name).metadata;
    expect(recoveries).toHaveLength(1);
    expect(members.find((one) => one.name === 'n1')?.addresses).toEqual(movedOf('n1').addresses);
  }
});

it('voters that return together decide nothing alone, even if they reach each other first', async () => {
  const cluster = await BootedCluster.of(5, 13);
  await cluster.execute('n1', { kind: 'put', key: 'k', value: 'v' });
  await cluster.until(() => cluster.view('n1').metadata.voters.length === 5);
  await cluster.until(() => cluster.isSettled(5));
  const lost = ['n1', 'n2', 'n3'];
  for (const name of lost) cluster.kill(name);
  await cluster.until(() => lost.every((name) => cluster.sees('n5', name) === 'down'));
  const change = { action: 'recover', isMinorityMeant: true } as const;
  const order = { change, checks: 'strict', commit: false, dryRun: false } as const;
  await cluster.run(cluster.at('n5').node.admin.topology.change(order, 5_000));

  const isFar = (from: string, to: string): boolean => lost.includes(from) !== lost.includes(to);
  cluster.network.options = {
    latencyMs: (from, to) => (isFar(from, to) ? 150 : 0.2),
    loss: () => 0,
  };
  // According to their stale metadata, they are a majority.
  for (const name of lost) {
    cluster.startOptions = movedOf(name);
    cluster.launch(name);
  }
  await cluster.until(() => cluster.isSettled(5));
  await cluster.scheduler.advance(10_000);
  for (const name of [...lost, 'n4', 'n5'])
    expect(cluster.view(name).metadata.recoveries).toHaveLength(1);
});

it('a single node restarts, updates its address and serves', async () => {
  const cluster = await BootedCluster.of(1, 12);
  cluster.kill('n1');
  cluster.startOptions = movedOf('n1');
  await cluster.start('n1');
  await cluster.until(() => cluster.view('n1').metadata.members[0]?.addresses.httpPort === 17_402);
  await cluster.execute('n1', { kind: 'put', key: 'k', value: 'v' });
});
