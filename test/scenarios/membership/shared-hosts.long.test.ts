import { describe, expect, it } from 'vitest';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';

const HOUR_MS = 3_600_000;
const KEYS = Array.from({ length: 10 }, (_, i) => `k${i}`);

/** Boots one node for each letter, on the host of that name, and writes values that live an hour. */
async function onHosts(hosts: string) {
  const hostOf = (name: string): string => hosts[Number(name.slice(1)) - 1] ?? '';
  const cluster = await BootedCluster.of(hosts.length, 1, (one) => {
    withLittleUpkeep(one);
    one.locationOf = (name) => ({ host: hostOf(name), rack: 'rack1', dc: 'dc1' });
  });
  for (const key of KEYS)
    await cluster.execute('n1', { kind: 'put', key, value: 'v', ttlMs: HOUR_MS, level: 'all' });
  const all = cluster.running().map(({ machine }) => machine.name);
  const shared = all.filter((name) => hostOf(name) === 'a');
  return { cluster, all, shared, others: all.filter((name) => !shared.includes(name)) };
}

async function expectAllFound(cluster: BootedCluster, name: string): Promise<void> {
  for (const key of KEYS)
    expect(await cluster.execute(name, { kind: 'get', key, level: 'all' })).toMatchObject({
      found: true,
    });
}

describe('the wrong clock of a machine with several nodes', () => {
  it.each(['aabcd', 'aaabc', 'aab'])('expires nothing if it boots first: %s', async (hosts) => {
    const { cluster, all, shared, others } = await onHosts(hosts);
    for (const name of all) cluster.kill(name);
    for (const name of shared) cluster.stepClock(name, 2 * HOUR_MS);
    for (const name of shared) cluster.launch(name);
    await cluster.scheduler.advance(15_000);
    for (const name of others) cluster.launch(name);
    await cluster.until(() => cluster.isSettled(all.length));
    for (const name of shared) cluster.stepClock(name, -2 * HOUR_MS);
    await cluster.scheduler.advance(5_000);
    await expectAllFound(cluster, 'n1');
  });

  it('is outvoted by two machines that have fewer nodes', async () => {
    const { cluster, shared } = await onHosts('aaabc');
    for (const name of shared) cluster.stepClock(name, 2 * HOUR_MS);
    await cluster.scheduler.advance(15_000);
    const refusal = await cluster.failure(cluster.execute('n1', { kind: 'get', key: 'k0' }));
    expect(refusal.code).toBe('KV_CLOCK_SKEW');
    await expectAllFound(cluster, 'n4');
  });
});

describe('a cluster on one machine', () => {
  it('issues versions after a restart, without its third node', async () => {
    const { cluster, all } = await onHosts('aaa');
    for (const name of all) cluster.kill(name);
    await cluster.run(Promise.all(['n1', 'n2'].map((name) => cluster.launch(name).up())));
    const { version } = await cluster.execute('n1', { kind: 'put', key: 'k', value: 'v' });
    expect(version).toBeDefined();
  });
});

describe('a machine with most of the nodes', () => {
  it('is the side that fails the check of its peers when it is cut off', async () => {
    const { cluster, all, shared, others } = await onHosts('aaabc');
    for (const one of shared)
      for (const other of others) {
        cluster.network.cut(one, other);
        cluster.network.cut(other, one);
      }
    await cluster.scheduler.advance(10_000);
    expect(all.filter((name) => cluster.at(name).node.missingPeers() !== undefined)).toEqual(
      shared,
    );
  });
});
