import { describe, expect, it } from 'vitest';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';

/**
 * The faults with which seed 900018 violated `level-unavailable`. Just after the partition, n1
 * reaches n5 but waits for another replica, so the client hedges. The others still take n5 for
 * down, and refuse. A scenario file's random workload seldom meets that moment.
 */
describe('a quorum read that starts in the last second of a one-way partition', () => {
  it.each([1, 2, 3, 7])('succeeds although one coordinator hangs: seed %i', async (seed) => {
    const cluster = await BootedCluster.of(5, seed, withLittleUpkeep);
    const { network, scheduler } = cluster;
    const key = cluster.keyWhere('n1', (names) => !names.includes('n1') && names.includes('n5'));
    const [clogged = '', crashed = ''] = cluster.replicas('n1', key).toSorted();
    const { client } = cluster.client('c1');
    await cluster.run(client.put(key, 'v'));
    for (let i = 0; i < 10; i++) await cluster.run(client.get(key));
    const side = ['n1', 'n2', 'n3', 'n4', 'c1'];
    network.rules.clog('n1', clogged);
    for (const name of side) network.cut(name, 'n5');
    await scheduler.advance(10_200);
    cluster.kill(crashed);
    const reads: Promise<unknown>[] = [];
    for (let i = 0; i < 40; i++) {
      reads.push(client.get(key).then(({ found }) => found, String));
      await scheduler.advance(30);
    }
    for (const name of side) network.heal(name, 'n5');
    expect(new Set(await cluster.run(Promise.all(reads)))).toEqual(new Set([true]));
  });
});
