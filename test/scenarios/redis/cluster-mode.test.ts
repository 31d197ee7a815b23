import { beforeAll, describe, expect, it } from 'vitest';
import { advertisedListener, ListenerGossip } from '../../../src/node/io/redis/listener-gossip.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { MemoryListener } from '../../support/redis/memory-client.js';

const MANY = Array.from({ length: 300 }, (_, i) => ({ host: `h${i}`, port: 6379 }));

let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(5, 1, (one) => {
    one.locationOf = (host) => ({ host, rack: 'r', dc: host === 'n5' ? 'dc2' : 'dc1' });
  });
});

function connect(address: string, ready = MANY) {
  const peers = () => ({ own: ready[0]!, ready });
  return new MemoryListener(cluster, 'n1', { peers }).connect(undefined, address);
}

async function named(address: string, ready = MANY): Promise<string[]> {
  return JSON.stringify(await connect(address, ready).call('CLUSTER SLOTS')).match(/h\d+/g) ?? [];
}

describe('the shard of a client', () => {
  it('is the same from every listener and connection, and loses only a listener that fails', async () => {
    const hosts = await named('10.0.0.1:1');
    expect(hosts).toHaveLength(3);
    expect(await named('[::ffff:10.0.0.1]:2', MANY.toReversed())).toEqual(hosts);
    const left = MANY.filter(({ host }) => host !== hosts[0]);
    expect((await named('10.0.0.1:3', left)).slice(0, 2)).toEqual(hosts.slice(1));
  });

  it('differs from those of other machines', async () => {
    const masters = new Set<unknown>();
    for (let i = 0; i < 20; i++) masters.add((await named(`10.0.0.${i}:1`))[0]);
    expect(masters.size).toBeGreaterThan(15);
  });

  it('is described alike by all subcommands', async () => {
    const hosts = await named('app:1');
    const commands = ['SHARDS', 'NODES', 'MYID', 'INFO'].map((name) => `CLUSTER ${name}`);
    const [shards, nodes, id, info] = (await connect('app:1').pipeline(commands)).map(String);
    expect(shards?.match(/(?<=endpoint,)\w+/g)).toEqual(hosts);
    expect(nodes?.match(/h\d+/g)).toEqual([...hosts, 'h0']);
    expect(nodes).toMatch(/^(\w{40}) \S+ master - .* 0-16383\n(?:.*slave \1 .*\n){3}$/);
    expect(nodes).toContain(`${id} h0:6379@0 myself,`);
    expect(info).toContain('cluster_state:ok\r\n');
  });

  it('holds only the address that it reached, on a listener without peers', async () => {
    const client = new MemoryListener(cluster, 'n1').connect();
    expect(await client.pipeline(['CLUSTER SLOTS', 'READONLY'])).toEqual([
      [[0, 16_383, ['node', 6379, expect.any(String), []]]],
      '+OK',
    ]);
  });

  it('is hidden from a library that would leave standalone mode by itself', async () => {
    const replies = await connect('app:1').pipeline([
      'CLIENT SETINFO LIB-NAME rueidis',
      'CLUSTER SLOTS',
    ]);
    expect(replies[1]).toBe('-ERR This instance has cluster support disabled');
  });
});

describe('a listener', () => {
  it('knows the ready ones of its data centre and namespace', async () => {
    const [n1, n2] = ['n1', 'n2', 'n3', 'n4', 'n5'].map(
      (host) =>
        new ListenerGossip(cluster.at(host).node, { host, port: 1 }, host === 'n4' ? 'r2' : 'r'),
    );
    const known = async (): Promise<unknown> => {
      await cluster.scheduler.advance(50);
      return n1
        ?.peers()
        .ready.map(({ host }) => host)
        .sort();
    };
    cluster.at('n2').node.admin.drain(true);
    await cluster.scheduler.advance(50);
    expect(n2?.hasStandIn()).toBe(false);
    expect(await known()).toEqual(['n1', 'n3']);
    cluster.at('n2').node.admin.drain(false);
    expect(await known()).toEqual(['n1', 'n2', 'n3']);
    expect(n2?.hasStandIn()).toBe(true);
    void n2?.withdraw();
    expect(await known()).toEqual(['n1', 'n3']);
    cluster.at('n3').process.pause();
    await cluster.until(() => cluster.sees('n1', 'n3') !== 'up');
    expect(await known()).toEqual(['n1']);
  });

  it.each([
    ['0.0.0.0', 'n1.example.org'],
    ['10.0.0.1', 'n1.example.org'],
    ['10.9.0.1', '10.9.0.1'],
    ['127.0.0.1', undefined],
  ])('on %s is named as %s', (host, expected) => {
    const config = { listen: { host: '10.0.0.1', port: 7400 }, advertise: 'n1.example.org' };
    expect(advertisedListener(config, { host, port: 6379 })?.host).toBe(expected);
  });
});
