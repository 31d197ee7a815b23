import { describe, expect, it } from 'vitest';
import { asKvError, KvError } from '../../../src/core/errors.js';
import { LOAD_BALANCER } from '../../../src/sim/sim-router.js';
import { BootedCluster, text, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';

const ALL = { level: 'all' };

async function setUp(path: 'nodes' | 'a router' = 'nodes', nodes = 3) {
  const cluster = await BootedCluster.of(nodes, 7, withLittleUpkeep);
  if (path === 'a router') await cluster.routers.start('r1');
  const requests: string[] = [];
  const { client } = cluster.client('c1', {
    ...(path === 'a router' && { endpoints: [LOAD_BALANCER] }),
    onRequest: (_, node) => requests.push(node),
  });
  for (let i = 0; i < 6; i++) await cluster.run(client.put('k', 'old', ALL));
  const timed = async (call: Promise<unknown>) => {
    const startMs = cluster.scheduler.nowMs();
    const result = await cluster.run(call.catch(asKvError));
    return { result, tookMs: cluster.scheduler.nowMs() - startMs };
  };
  return { cluster, client, timed, requests };
}

describe.each(['nodes', 'a router'] as const)('a call through %s', (path) => {
  it('waits for a quorum that returns within its timeout', async () => {
    const { cluster, client } = await setUp(path);
    cluster.kill('n2');
    cluster.kill('n3');
    await cluster.scheduler.advance(500);
    const calls = Promise.all([client.put('other', 'new'), client.get('k')]);
    cluster.scheduler.after(1_000, () => cluster.launch('n2'));
    expect(text((await cluster.run(calls))[1])).toBe('old');
  });

  it.each(['killed', 'frozen'])('is not applied if a %s replica stays away', async (how) => {
    const { cluster, client, timed } = await setUp(path);
    if (how === 'killed') cluster.kill('n3');
    else cluster.at('n3').process.pause();
    for (let i = 0; i < 15; i++) {
      await cluster.scheduler.advance(1_000);
      await cluster.run(client.get('k'));
    }
    const recent = await timed(client.put('k', 'new', ALL));
    expect(recent.result).toMatchObject({ code: 'KV_UNAVAILABLE', outcome: 'not_applied' });
    expect(recent.tookMs).toBeGreaterThan(4_000);

    await cluster.scheduler.advance(30_000);
    const long = await timed(client.put('k', 'new', ALL));
    expect(long.result).toMatchObject({ code: 'KV_UNAVAILABLE', outcome: 'not_applied' });
    expect(long.tookMs).toBeLessThan(500);
  });

  it('waits although the only node that it reaches has long been cut off', async () => {
    const { cluster, client, timed } = await setUp(path);
    for (const other of ['n1', 'n2']) {
      cluster.network.cut('n3', other);
      cluster.network.cut(other, 'n3');
    }
    for (let i = 0; i < 10; i++) {
      await cluster.scheduler.advance(4_000);
      await cluster.run(client.get('k'));
    }
    cluster.kill('n1');
    cluster.kill('n2');
    cluster.scheduler.after(1_000, () => ['n1', 'n2'].map((name) => cluster.launch(name)));
    // Their start takes 3 s, because they wait for n3.
    const { result } = await timed(client.get('k', { timeoutMs: 8_000 }));
    expect(result).toMatchObject({ found: true });
  });

  it('is restamped after an attempt without a reply, which stays harmless', async () => {
    const { cluster, client, timed } = await setUp(path);
    const rival = cluster.client('rival');
    rival.process.jumpClock(3_000);
    const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
    for (const key of keys) await cluster.run(rival.client.put(key, 'rival', ALL));
    for (let i = 0; i < 6; i++) await cluster.run(client.put('k', 'old'));
    cluster.at('n1').process.pause();
    const { result, tookMs } = await timed(
      Promise.all(keys.map((key) => client.put(key, 'mine', { timeoutMs: 1_000 }))),
    );
    expect(result).not.toBeInstanceOf(KvError);
    expect(tookMs).toBeLessThan(600);
    for (const key of keys) {
      expect(text(await cluster.run(client.get(key)))).toBe('mine');
      await cluster.run(client.put(key, 'last'));
    }
    cluster.at('n1').process.resume();
    await cluster.scheduler.advance(5_000);
    for (const key of keys) expect(text(await cluster.run(client.get(key, ALL)))).toBe('last');
  });
});

it('with failFast, a call does not wait for a replica', async () => {
  const { cluster, timed } = await setUp();
  cluster.kill('n3');
  await cluster.scheduler.advance(2_000);
  const { client } = cluster.client('cli', { failFast: true, routing: 'any' });
  const { result, tookMs } = await timed(client.put('k', 'v', ALL));
  expect(result).toMatchObject({ code: 'KV_UNAVAILABLE', outcome: 'not_applied' });
  expect(tookMs).toBeLessThan(50);
});

it('waiting calls neither hold up others nor flood the nodes', async () => {
  const { cluster, client, timed, requests } = await setUp();
  cluster.kill('n3');
  await cluster.scheduler.advance(2_000);
  const count = 2_000;
  const waiting = Array.from({ length: count }, (_, i) =>
    client.get(`k${i}`, ALL).catch(asKvError),
  );
  const { result, tookMs } = await timed(client.get('k'));
  expect(result).not.toBeInstanceOf(KvError);
  expect(tookMs).toBeLessThan(200);
  await cluster.run(Promise.all(waiting));
  expect(requests.length / count).toBeLessThan(8);
});

it('a distant writer gets through while a near one keeps writing the key', async () => {
  const { cluster, client } = await setUp();
  const { options } = cluster.network;
  const latencyMs = (from: string, to: string) => (from === 'c1' || to === 'c1' ? 40 : 0.5);
  cluster.network.options = { ...options, latencyMs };
  const rival = cluster.client('rival').client;
  const rivals: Promise<unknown>[] = [];
  for (let i = 0; i < 300; i++)
    cluster.scheduler.after(i * 10, () => rivals.push(rival.put('k', 'near')));
  await cluster.scheduler.advance(50);
  expect(await cluster.run(client.put('k', 'far'))).toMatchObject({ kind: 'written' });
  await cluster.run(Promise.all(rivals));
});
