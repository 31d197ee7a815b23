import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/stdx/prng.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';

const NAMES = ['n1', 'n2', 'n3'];

/** Starts stopped nodes together on one host, each at its port, without --join. */
async function startAt(cluster: BootedCluster, ports: Record<string, number>): Promise<void> {
  const runs = Object.entries(ports).map(([name, port]) => {
    cluster.moveMachine(name, { host: 'box', clientPort: port, peerPort: port, httpPort: port });
    return cluster.launch(name);
  });
  await cluster.run(Promise.all(runs.map((run) => run.up())));
}

/** Moves all nodes to ports 1, 2 and 3, and returns as soon as they have found each other. */
async function moved(seed: number): Promise<BootedCluster> {
  const cluster = await BootedCluster.of(3, seed, withLittleUpkeep);
  await cluster.execute('n1', { kind: 'put', key: 'k', value: 'v' });
  for (const name of NAMES) cluster.kill(name);
  await startAt(cluster, { n1: 1, n2: 2, n3: 3 });
  // Each node's first attempt to record its address in the log fails meanwhile.
  await cluster.scheduler.advance(2_100);
  // This is what --join does.
  const n1 = cluster.at('n1').node.nodeId;
  for (const name of ['n2', 'n3'])
    cluster.at(name).node.peers.setAddress(n1, { host: 'box', port: 1 });
  await cluster.until(() => NAMES.every((a) => NAMES.every((b) => hasAddress(cluster, a, b))));
  return cluster;
}

function hasAddress(cluster: BootedCluster, observer: string, name: string): boolean {
  const { nodes } = cluster.at(observer).node.admin.describe();
  return nodes.find((node) => node.name === name)?.addressHost === 'box';
}

/** Waits until the nodes stay in contact for longer than it takes to notice a failure. */
async function expectTogether(cluster: BootedCluster, names = NAMES): Promise<void> {
  await cluster.scheduler.advance(20_000);
  for (const observer of names)
    expect(names.map((name) => cluster.sees(observer, name))).toEqual(names.map(() => 'up'));
}

describe('nodes that restart at other addresses without --join', () => {
  it.each([1, 2])('find each other when two swap ports: seed %i', async (seed) => {
    const cluster = await moved(seed);
    for (const name of ['n2', 'n3']) cluster.kill(name);
    // Once n1 knows where n3 is, no node dials port 3 any more.
    await startAt(cluster, { n3: 2 });
    await cluster.scheduler.advance(3_000);
    await startAt(cluster, { n2: 3 });
    await expectTogether(cluster);
    await cluster.execute('n2', { kind: 'put', key: 'k', value: 'w', level: 'all' });
  });

  it('find each other when two swap ports and the third is down', async () => {
    const cluster = await moved(5);
    await cluster.scheduler.advance(20_000);
    for (const name of NAMES) cluster.kill(name);
    await startAt(cluster, { n2: 3, n3: 2 });
    await expectTogether(cluster, ['n2', 'n3']);
  });

  it('find each other as long as one of them is at an address that any of them had', async () => {
    const cluster = await moved(6);
    const random = new Prng(6);
    const used = [1, 2, 3];
    for (let round = 0; round < 4; round++) {
      for (const name of NAMES) cluster.kill(name);
      const ports = [10 + 2 * round, 11 + 2 * round];
      ports.splice(random.int(3), 0, used[random.int(used.length)]!);
      used.push(...ports);
      await startAt(cluster, Object.fromEntries(NAMES.map((name, i) => [name, ports[i]!])));
      await expectTogether(cluster);
    }
  });

  it("do not count a reply from a member's old address as that member's", async () => {
    const cluster = await moved(7);
    await cluster.scheduler.advance(20_000);
    for (const name of ['n2', 'n3']) cluster.kill(name);
    await startAt(cluster, { n2: 3 });
    // n3 is not known to be down yet, and n2 answers at its address.
    const write = { kind: 'put', key: 'k', value: 'w', level: 'all' } as const;
    await cluster.until(() => cluster.at('n1').node.admin.describe().nodes[1]?.peerPort === 3);
    expect(cluster.sees('n1', 'n3')).not.toBe('down');
    await expect(cluster.execute('n1', write)).rejects.toMatchObject({ name: 'KvError' });
  });
});
