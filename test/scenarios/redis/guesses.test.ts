import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { addNamespace, DataStage } from '../../support/redis/data-stage.js';

let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(3);
  await addNamespace(cluster, { name: 'redis' });
  await open().client.call('SET opened 1');
  await cluster.scheduler.advance(5_000);
});

function open(node = 'n1') {
  const stage = new DataStage(cluster, { node, guesses: true });
  return { stage, client: stage.connect() };
}

const committed = (): Promise<void> => cluster.scheduler.advance(200);

/** Runs a command on the other nodes, so that n1 misses it. */
async function missed(line: string): Promise<void> {
  cluster.isolate('n1');
  await open('n2').client.call(line);
  await committed();
  cluster.network.healAll();
}

describe("a command that changes a key of its node's replica", () => {
  it('needs no read', async () => {
    const { stage, client } = open();
    const replies: unknown[] = [];
    for (const line of ['HSET h a 1', 'HINCRBY h a 2', 'EXPIRE h 50', 'SET lock me NX PX 9000']) {
      replies.push(await client.call(line));
      await committed();
    }
    expect(replies).toEqual([1, 3, 1, 'OK']);
    expect(stage.takeKinds()).toEqual(['transact', 'transact', 'transact', 'transact']);
  });

  it('keeps a write that the replica has missed', async () => {
    const { stage, client } = open();
    await client.call('HSET stale a 1');
    await committed();
    await missed('HSET stale b 2');
    stage.takeKinds();
    expect(await client.call('HSET stale c 3')).toBe(1);
    expect(stage.takeKinds()).toEqual(['transact', 'snapshot', 'transact']);
    expect(await client.call('HKEYS stale')).toEqual(['a', 'b', 'c']);
  });

  it('takes a lock whose release the replica has missed', async () => {
    const { client } = open();
    await client.call('SET released other');
    await committed();
    await missed('DEL released');
    expect(await client.call('SET released me NX')).toBe('OK');
  });

  it('reads a quorum while the replica has an open proposal', async () => {
    const { stage, client } = open();
    await open('n2').client.call('HSET open a 1');
    const { access } = stage;
    const key = Buffer.from('open');
    await cluster.scheduler.advance(3);
    expect(await cluster.run(Promise.resolve(access.guess?.('redis', key)))).toBeUndefined();
    await committed();
    expect(await cluster.run(Promise.resolve(access.guess?.('redis', key)))).toMatchObject({
      entries: [{ found: true }],
    });
    expect(await client.call('HLEN open')).toBe(1);
  });

  it("does not wait for the replica's disk", async () => {
    cluster.diskDelayMs = (name) => (name === 'n1' ? 10_000 : 0);
    onTestFinished(() => void (cluster.diskDelayMs = () => 0));
    await open('n2').client.call('HSET hung a 1');
    const startMs = cluster.scheduler.nowMs();
    expect(await open().client.call('HSET hung b 2')).toBe(1);
    expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(500);
  });
});
