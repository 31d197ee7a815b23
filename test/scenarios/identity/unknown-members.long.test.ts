import { describe, expect, it } from 'vitest';
import type { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { addressesOf, peerAddressOf } from '../../../src/sim/sim-machine.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster, KEYS } from '../../support/cluster/changing-cluster.js';

const OLD = ['n1', 'n2', 'n3'];
const NEW = ['n4', 'n5'];
let cluster: ChangingCluster;
let images: ReadonlyMap<string, MemoryDisk>;

async function boot(): Promise<void> {
  cluster = await ChangingCluster.of(3, 1, withLittleUpkeep);
  await cluster.scheduler.advance(3_000);
  images = new Map(OLD.map((name) => [name, cluster.machine(name).disk.copy()]));
}

async function grow(): Promise<void> {
  for (const name of NEW) await cluster.join(name);
  await cluster.change('n1', { action: 'commit' }, { commit: true, checks: 'skip' });
  await cluster.planEnds();
}

/** Grows the cluster, and overwrites the keys that a new node owns, which it returns. */
async function growAndWrite(): Promise<readonly string[]> {
  await boot();
  await grow();
  const keys = KEYS.filter((key) => cluster.replicas('n1', key).some((one) => NEW.includes(one)));
  for (const key of keys)
    await cluster.execute('n1', { kind: 'put', key, value: 'new', level: 'all' });
  await cluster.scheduler.advance(3_000);
  return keys;
}

function restore(acceptsRollback = true): Promise<unknown> {
  for (const [name, image] of images) {
    if (cluster.find(name) !== undefined) cluster.kill(name);
    cluster.addMachine(name, image.copy());
    if (acceptsRollback) cluster.acceptingRollback.add(name);
  }
  return cluster.run(Promise.allSettled(OLD.map((name) => cluster.launch(name).up())));
}

async function statusOf(name: string) {
  return await cluster.run(cluster.at(name).node.admin.status());
}

async function expectOneCluster(keys: readonly string[]): Promise<void> {
  await cluster.until(() => cluster.isSettled(5));
  await cluster.scheduler.advance(15_000);
  for (const key of keys) expect(await cluster.get('n1', key)).toBe('new');
  expect((await statusOf('n1')).alerts).toEqual([]);
}

describe('nodes that are restored from images that lack the latest members', () => {
  it('learn from those members', async () => {
    const keys = await growAndWrite();
    await restore();
    await expectOneCluster(keys);
  });

  it('count towards no quorum while they cannot dial a member with a later epoch', async () => {
    const keys = await growAndWrite();
    for (const name of NEW) cluster.kill(name);
    // The new nodes dial from their machines, but advertise an address that leads nowhere.
    const { network } = cluster;
    const listenerAt = network.listenerAt.bind(network);
    network.listenerAt = (at) => (NEW.includes(at.host) ? undefined : listenerAt(at));
    for (const name of NEW) cluster.launch(name);
    await restore();
    await cluster.scheduler.advance(40_000);
    await expect(cluster.get('n1', keys[0]!)).rejects.toThrow();
    await expect(cluster.put('n1', 'other', 'lost')).rejects.toThrow();
    const events = cluster.at('n1').node.events.after(0);
    expect(events.map(({ message }) => message).join()).toMatch(/n[45] has later metadata/);
    network.listenerAt = listenerAt;
    await expectOneCluster(keys);
  });

  it('are refused by those members without --accept-rollback', async () => {
    await growAndWrite();
    await restore(false);
    await cluster.until(() => OLD.every((name) => cluster.find(name) === undefined));
    expect((await cluster.startRefused('n1')).code).toBe('KV_ROLLED_BACK');
  });

  it('name the split if those members were down, and rejoin them from the images', async () => {
    const keys = await growAndWrite();
    for (const name of NEW) cluster.kill(name);
    await restore();
    for (const name of NEW) await cluster.start(name);
    await cluster.scheduler.advance(10_000);
    await expectSplit({ n1: 'n4 n5', n4: 'n1 n2 n3' });
    await restore();
    await cluster.scheduler.advance(15_000);
    await expectOneCluster(keys);
  });
});

async function expectSplit(others: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, names] of Object.entries(others)) {
    const { health, alerts } = await statusOf(name);
    expect(health).not.toBe('healthy');
    expect(alerts.find(({ code }) => code === 'KV_CLUSTER_MISMATCH')?.message).toContain(
      `has split: this node has different metadata than ${names},`,
    );
    const events = cluster.at(name).node.events.after(0);
    expect(events.some(({ message }) => message.includes('different histories'))).toBe(true);
  }
}

it('a split without a recovery in either log is named too', async () => {
  await boot();
  const maintain = async (via: string): Promise<void> => {
    const { metadata, nodeId } = cluster.at(via).node;
    await cluster.run(metadata.change(() => ({ kind: 'maintain', nodeId, on: true }), 5_000));
  };
  await cluster.lose('n1');
  const image = cluster.machine('n2').disk.copy();
  await maintain('n3');
  for (const name of ['n2', 'n3']) cluster.kill(name);
  cluster.addMachine('n2', image);
  for (const name of ['n1', 'n2']) await cluster.start(name);
  await maintain('n1');
  await maintain('n2');
  cluster.kill('n2');
  await cluster.start('n3');
  await cluster.scheduler.advance(5_000);
  await expectSplit({ n1: 'n3', n3: 'n1' });
});

describe('a node that returns after all members that it knows have left', () => {
  async function replaceItsPeers(): Promise<void> {
    await boot();
    await cluster.lose('n3');
    await grow();
    for (const name of ['n1', 'n2']) {
      // The voters follow each change before the next member can go.
      await cluster.scheduler.advance(15_000);
      await cluster.remove('n4', name);
    }
    await cluster.until(() => cluster.running().length === 2);
  }

  it('learns from the members that dial it', async () => {
    await replaceItsPeers();
    await cluster.start('n3');
    await cluster.until(() => cluster.isSettled(3));
  });

  it('learns from --join at an address that no member knows', async () => {
    await replaceItsPeers();
    cluster.moveMachine('n3', addressesOf('elsewhere'));
    const { node } = cluster.at('n4');
    const seeds = [{ nodeId: node.nodeId, ...peerAddressOf('n4') }];
    await cluster.start('n3', { kind: 'join', clusterId: node.clusterId(), seeds });
    await cluster.until(() => cluster.isSettled(3));
  });
});
