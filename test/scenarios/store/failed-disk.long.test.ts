import { describe, expect, it } from 'vitest';
import type { KvError } from '../../../src/core/errors.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster, text } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster, MOVE_MS } from '../../support/cluster/changing-cluster.js';

const SHARD = 'shard-0';

describe('a node whose disk fails to sync', () => {
  it.each(['sync', 'write'] as const)(
    'stops acknowledging and becomes unready after a failed %s, while the others continue',
    async (how) => {
      const cluster = await BootedCluster.of(3, 11);
      const { client } = cluster.client('c1');
      await cluster.run(client.put(utf8Encode('k'), utf8Encode('1'), { level: 'all' }));
      cluster.machine('n2').disk.failWrites(SHARD, how);

      for (let i = 0; i < 30; i++) {
        const put = await cluster.run(client.put(utf8Encode('k'), utf8Encode(`${i}`)));
        expect([...put.acks].sort()).toEqual(['n1', 'n3']);
      }
      const { readiness } = cluster.at('n2').node;
      expect(readiness.notReady()).toMatchObject({ code: 'KV_STORE_FAILED' });
      for (const kind of ['put', 'get'] as const) {
        const refused = await cluster.failure(cluster.execute('n2', { kind, key: 'k' }));
        expect(refused.code).toBe('KV_STORE_FAILED');
      }
      const status = await cluster.run(client.status());
      const row = status.nodes.find((node) => node.name === 'n2');
      expect(row?.report).toMatchObject({ ready: false });
      expect(row?.report?.notReadyReason).toContain('could not write and sync');
    },
  );

  it('serves again after a restart on a healthy disk, with no acknowledged write lost', async () => {
    const cluster = await BootedCluster.of(3, 12);
    const { client } = cluster.client('c1');
    await cluster.run(client.put(utf8Encode('k'), utf8Encode('1'), { level: 'all' }));
    cluster.machine('n2').disk.failWrites(SHARD);
    await cluster.run(client.put(utf8Encode('k'), utf8Encode('2')));
    cluster.kill('n2');
    await cluster.start('n2');
    await cluster.scheduler.advance(10_000);
    expect(cluster.at('n2').node.readiness.notReady()).toBeUndefined();
    expect(text(await cluster.run(client.get(utf8Encode('k'), { level: 'all' })))).toBe('2');
    const put = await cluster.run(client.put(utf8Encode('k'), utf8Encode('3'), { level: 'all' }));
    expect(put.acks).toHaveLength(3);
  });
});

it.each(['meta', SHARD])(
  'a plan continues when the disk of its driver fails (%s)',
  async (folder) => {
    const cluster = await ChangingCluster.of(4, 13);
    await cluster.until(() => cluster.view('n1').metadata.voters.length === 3);
    await cluster.join('n5');
    const { voters, members } = cluster.view('n1').metadata;
    const driver = members.find(({ nodeId }) => nodeId === voters[0])?.name ?? '';
    const other = driver === 'n1' ? 'n2' : 'n1';
    await cluster.change(other, { action: 'commit' });
    await cluster.stepped(other, 'write-both');
    cluster.machine(driver).disk.failWrites(folder);
    await cluster.until(() => cluster.view(other).metadata.plan === undefined, MOVE_MS);
    expect(cluster.members(other)).toContain('n5 normal');
    // The metadata log is separate from the store, so the node keeps up while that log is writable.
    const { epoch } = cluster.view(other).metadata;
    if (folder === SHARD) await cluster.until(() => cluster.view(driver).metadata.epoch >= epoch);
    else expect(cluster.view(driver).metadata.epoch).toBeLessThan(epoch);
    // The node stays up and reports its own failure.
    expect(cluster.sees(other, driver)).toBe('up');
    expect(cluster.at(driver).node.readiness.notReady()?.code).toBe('KV_STORE_FAILED');
  },
);

it('a node with a failed disk stops proposing, and reports an in-flight change as unknown', async () => {
  const cluster = await BootedCluster.of(4, 14);
  await cluster.until(() => cluster.view('n1').metadata.voters.length === 3);
  await cluster.until(() => cluster.isSettled(4));
  const { voters, members } = cluster.view('n1').metadata;
  const name = members.find(({ nodeId }) => nodeId === voters[0])?.name ?? '';
  const other = name === 'n1' ? 'n2' : 'n1';
  cluster.machine(name).disk.failWrites('meta');
  const maintain = async (nodeId = '', on = true): Promise<KvError> => {
    const { metadata } = cluster.at(name).node;
    return await cluster.failure(metadata.change(() => ({ kind: 'maintain', nodeId, on }), 5_000));
  };
  const [first, second] = voters;
  expect(await maintain(first)).toMatchObject({ code: 'KV_STORE_FAILED', outcome: 'unknown' });
  expect(await maintain(second)).toMatchObject({ code: 'KV_STORE_FAILED', outcome: 'not_applied' });
  await cluster.run(cluster.at(other).node.metadata.open(5_000));
  expect(cluster.view(other).metadata).toMatchObject({ opened: true, maintenance: [first] });
});

describe('a node that joins a two-node cluster with one failed disk', () => {
  it('does not make the failed node a voter, which would block all changes', async () => {
    const cluster = await BootedCluster.of(2, 15);
    const { nodeId, metadata } = cluster.at('n1').node;
    cluster.machine('n2').disk.failWrites('meta');
    await cluster.run(metadata.change(() => ({ kind: 'maintain', nodeId, on: true }), 5_000));
    await cluster.until(() => cluster.at('n2').node.readiness.failure() !== undefined);
    const clusterId = cluster.at('n1').node.clusterId();
    await cluster.start('n3', { kind: 'join', clusterId, seeds: [peerAddressOf('n1')] });
    await cluster.scheduler.advance(10_000);
    expect(cluster.view('n1').metadata.voters).toEqual([nodeId]);
    cluster.kill('n2');
    await cluster.start('n2');
    await cluster.until(() => cluster.view('n1').metadata.voters.length === 3);
  });

  it('tries the other seed when the failed node cannot admit it', async () => {
    const cluster = await BootedCluster.of(2, 16);
    cluster.machine('n2').disk.failWrites('meta');
    const clusterId = cluster.at('n1').node.clusterId();
    const seeds = ['n2', 'n1'].map(peerAddressOf);
    await cluster.start('n3', { kind: 'join', clusterId, seeds });
    expect(cluster.at('n2').node.readiness.failure()?.code).toBe('KV_STORE_FAILED');
    expect(cluster.view('n3').metadata.members).toHaveLength(3);
  });
});
