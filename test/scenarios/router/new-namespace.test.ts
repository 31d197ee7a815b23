import { describe, expect, it } from 'vitest';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

const PEERS = ['n1', 'n2'];
const SERIAL = {
  name: 'redis',
  mode: 'serial',
  replication: undefined,
  defaultTtlMs: undefined,
  defaultLevel: 'serial',
} as const;

/** Starts a router that asks n3 first, and cuts n3 off from the other nodes. */
async function askingIsolatedNode() {
  const cluster = await BootedCluster.of(3);
  await cluster.until(() => cluster.view('n3').metadata.voters.length === 3);
  const { router } = await cluster.routers.start('r1', { endpoints: [clientAddressOf('n3')] });
  for (const peer of PEERS) {
    cluster.network.cut(peer, 'n3');
    cluster.network.cut('n3', peer);
  }
  return { cluster, router };
}

describe('a router that looks up a namespace', () => {
  it('finds a new one, although the first node that it asks is behind', async () => {
    const { cluster, router } = await askingIsolatedNode();
    const { namespaces } = cluster.at('n1').node.admin;
    await cluster.run(namespaces.change({ action: 'create', namespace: SERIAL }, 5_000));
    expect(cluster.view('n3').metadata.namespaces).toHaveLength(1);
    expect(router.modeOf('redis')).toBeUndefined();
    expect(await cluster.run(router.lookUpMode('redis'))).toBe('serial');
    expect(await cluster.run(router.lookUpMode('other'))).toBeUndefined();
  });

  it('fails if no node can confirm that it is missing', async () => {
    const { cluster, router } = await askingIsolatedNode();
    for (const peer of PEERS) cluster.kill(peer);
    const { code } = await cluster.failure(router.lookUpMode('redis'));
    expect(code).toBe('KV_NO_VOTER_MAJORITY');
  });
});
