import { expect, it } from 'vitest';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { EAST, keysOf, LinkedCentres, WEST } from '../../support/cluster/linked-centres.js';

it.each([
  ['a serial home', { mode: 'serial', home: 'east' }, ''],
  ['most serial replicas', { mode: 'serial', replication: { east: 3, west: 1 } }, ''],
  ['most replicas', { replication: { east: 3, west: 1 } }, 'quorum'],
  ['most replicas, by the default level', { replication: { east: 3, west: 1 } }, ''],
  ['most replicas of siblings', { mode: 'siblings', replication: { east: 3, west: 1 } }, ''],
  ['all replicas', { replication: { east: 3 } }, 'quorum'],
] as const)(
  'a client reaches %s in another data centre, from which its own nodes are cut off',
  async (_, spec, level) => {
    const cluster = await LinkedCentres.open(6);
    await cluster.create('far', spec);
    const { client } = cluster.client('c1', { dc: 'west', endpoints: [clientAddressOf('n4')] });
    const options = { namespace: 'far', ...(level === '' ? {} : { level }) };
    await cluster.run(client.put('first', 'v', options));
    // In a home, one replica is on the client's side of the cut, and the other two decide.
    const near = 'home' in spec ? [...WEST, 'n1'] : WEST;
    cluster.cut(
      near,
      EAST.filter((name) => !near.includes(name)),
    );
    await cluster.scheduler.advance(10_000);
    for (const key of keysOf(10)) {
      const { coordinator } = await cluster.run(client.put(key, 'v', options));
      expect(near).not.toContain(coordinator);
    }
  },
);
