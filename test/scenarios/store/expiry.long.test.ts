import { describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

const NODES = ['n1', 'n2', 'n3'];
const TTL_MS = 3_000;
/** More than an operation takes on a healthy simulated cluster. */
const MARGIN_MS = 200;
const WHERE = { namespace: NAMESPACE };

async function clusterIn(mode: 'lww' | 'serial' | 'siblings'): Promise<BootedCluster> {
  const cluster = await BootedCluster.of(3, 7);
  await createNamespace(cluster, { mode, defaultLevel: mode === 'serial' ? mode : 'quorum' });
  await cluster.execute('n1', { kind: 'put', key: 'first', value: 'v' });
  return cluster;
}

function clientOf(cluster: BootedCluster, node: string, offsetMs = 0): KvClient {
  const endpoints = [clientAddressOf(node)];
  const { client, process } = cluster.client(`c-${node}`, { endpoints, routing: 'any' });
  process.jumpClock(offsetMs);
  return client;
}

/** Whether a get and a scan through each node find the lease. */
async function found(cluster: BootedCluster, nodes = NODES): Promise<readonly boolean[]> {
  const results = new Set<boolean>();
  for (const node of nodes) {
    const client = clientOf(cluster, node);
    const page = await cluster.run(
      client
        .scan({ tag: 'lease', ...WHERE })
        .pages()
        .next(),
    );
    results.add(page.done !== true && page.value.entries.length > 0);
    results.add((await cluster.run(client.get('lease', WHERE))).found);
  }
  return [...results];
}

async function advanceTo(cluster: BootedCluster, atMs: number): Promise<void> {
  expect(cluster.scheduler.nowMs()).toBeLessThan(atMs);
  await cluster.scheduler.advance(atMs - cluster.scheduler.nowMs());
}

async function writeLease(cluster: BootedCluster, client: KvClient): Promise<number> {
  const endMs = cluster.scheduler.nowMs() + TTL_MS;
  await cluster.run(client.put('lease', 'A', { ttlMs: TTL_MS, ...WHERE }));
  return endMs;
}

async function expectEndsAt(cluster: BootedCluster, endMs: number): Promise<void> {
  await advanceTo(cluster, endMs - MARGIN_MS);
  expect(await found(cluster)).toEqual([true]);
  await advanceTo(cluster, endMs + MARGIN_MS);
  expect(await found(cluster)).toEqual([false]);
}

async function restart(cluster: BootedCluster, names: readonly string[]): Promise<void> {
  for (const name of names) cluster.kill(name);
  const runs = names.map((name) => cluster.launch(name));
  await cluster.until(() => runs.every((run) => run.isUp()));
}

describe.each(['lww', 'serial', 'siblings'] as const)('in %s mode, a value', (mode) => {
  it('expires on time although a client with a fast clock writes elsewhere', async () => {
    const cluster = await clusterIn(mode);
    const endMs = await writeLease(cluster, clientOf(cluster, 'n1'));
    await cluster.run(clientOf(cluster, 'n2', 8_000).put('other', 'v'));
    await expectEndsAt(cluster, endMs);
  });

  it('expires on time if it was written after that client', async () => {
    const cluster = await clusterIn(mode);
    await cluster.run(clientOf(cluster, 'n2', 8_000).put('other', 'v'));
    await expectEndsAt(cluster, await writeLease(cluster, clientOf(cluster, 'n1')));
  });

  it.each([500, 4_000])('expires on time if its writer is %d ms slow', async (slowMs) => {
    const cluster = await clusterIn(mode);
    await expectEndsAt(cluster, await writeLease(cluster, clientOf(cluster, 'n1', -slowMs)));
  });

  it('expires on time although a node crashes and restarts', async () => {
    const cluster = await clusterIn(mode);
    const endMs = await writeLease(cluster, clientOf(cluster, 'n1'));
    await restart(cluster, ['n2']);
    await expectEndsAt(cluster, endMs);
  });

  it.each([8_000, -8_000])('lasts its TTL although one node is %d ms off', async (offMs) => {
    const cluster = await clusterIn(mode);
    cluster.stepClock('n1', offMs);
    await cluster.scheduler.advance(3_000);
    const endMs = await writeLease(cluster, clientOf(cluster, offMs < 0 ? 'n1' : 'n2', -8_000));
    await advanceTo(cluster, endMs - MARGIN_MS);
    expect(await found(cluster)).toEqual([true]);
  });

  it('stays expired after all nodes crash and their clocks go back', async () => {
    const cluster = await clusterIn(mode);
    await expectEndsAt(cluster, await writeLease(cluster, clientOf(cluster, 'n1')));
    for (const name of NODES) cluster.stepClock(name, -2_500);
    await restart(cluster, NODES);
    expect(await found(cluster)).toEqual([false]);
  });
});

it('a lock is refused to others until its TTL ends, whatever their clocks say', async () => {
  const cluster = await clusterIn('serial');
  const lock = { ifAbsent: true, ttlMs: TTL_MS, ...WHERE };
  const first = await cluster.run(clientOf(cluster, 'n1').put('lock', 'A', lock));
  const fast = clientOf(cluster, 'n2', 8_000);
  await cluster.run(fast.put('other', 'v'));
  await cluster.scheduler.advance(TTL_MS - MARGIN_MS);
  expect((await cluster.failure(fast.put('lock', 'B', lock))).code).toBe('KV_CONDITION_FAILED');
  await cluster.scheduler.advance(MARGIN_MS);
  const second = await cluster.run(fast.put('lock', 'B', lock));
  expect(second.version.ms).toBeGreaterThan(first.version.ms);
});

it('a sibling outlives a write whose dot is past its expiry', async () => {
  const cluster = await clusterIn('siblings');
  const client = clientOf(cluster, 'n1');
  await writeLease(cluster, client);
  await cluster.run(clientOf(cluster, 'n2', 8_000).put('other', 'v', { level: 'all' }));
  await cluster.run(client.put('lease', 'B', WHERE));
  expect((await cluster.run(client.get('lease', WHERE))).values).toHaveLength(2);
});

it('a late attempt at a write succeeds, and does not revive its expired value', async () => {
  const cluster = await clusterIn('lww');
  // The checksums of the two records fall either way, so try several keys.
  for (const key of ['a', 'b', 'c', 'd', 'e', 'f']) {
    const version = {
      ms: cluster.machine('n1').clock.wallMs(),
      logical: 0,
      writerHi: 1,
      writerLo: 1,
    };
    const put = { kind: 'put', key, value: 'v', ttlMs: 1_000, version } as const;
    await cluster.execute('n1', put);
    await cluster.scheduler.advance(1_100);
    await cluster.execute('n2', put);
    expect(await cluster.execute('n3', { kind: 'get', key })).toMatchObject({ found: false });
  }
});
