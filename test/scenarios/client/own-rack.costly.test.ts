import { describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { KvError } from '../../../src/core/errors.js';
import { resultValueBytes, type ClientResult } from '../../../src/core/operations.js';
import { createNamespace } from '../../../src/sim/serial/serial-calls.js';
import type { SimClientOptions } from '../../../src/sim/sim-cluster.js';
import { LOAD_BALANCER } from '../../../src/sim/sim-router.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { warmClient } from '../../support/sim/direct-client.js';

const KEYS = Array.from({ length: 8 }, (_, i) => `k${i}`);
const LARGE = new Uint8Array(100_000);

/** n1 and n4 are in rack b, n2 and n5 in c, n3 and n6 in a. */
const rackOf = (node: string): string => 'abc'.charAt(Number(node.slice(1)) % 3);

function inThreeRacks(size: number): Promise<BootedCluster> {
  return BootedCluster.of(size, 7, (cluster) => {
    withLittleUpkeep(cluster);
    cluster.locationOf = (name) => ({ host: name, rack: rackOf(name), dc: 'dc1' });
  });
}

/** Returns a warm client, and the bytes of the values that the network has brought it from each rack. */
async function clientOf(cluster: BootedCluster, options: SimClientOptions) {
  const bytes: Record<string, number> = {};
  const onRequest: SimClientOptions['onRequest'] = (_, node) => (end: ClientResult | KvError) => {
    const size = end instanceof KvError ? 0 : (resultValueBytes(end) ?? 0);
    bytes[rackOf(node)] = (bytes[rackOf(node)] ?? 0) + size;
  };
  const name = `client-${options.rack ?? 'any'}`;
  return { bytes, ...(await warmClient(cluster, name, { onRequest, ...options })) };
}

/** Returns the time of each get. */
async function getInTurn(cluster: BootedCluster, client: KvClient, count: number) {
  const timesMs: number[] = [];
  for (let i = 0; i < count; i++) {
    const startMs = cluster.scheduler.nowMs();
    expect((await cluster.run(client.get(KEYS[i % KEYS.length]!))).found).toBe(true);
    timesMs.push(cluster.scheduler.nowMs() - startMs);
  }
  return timesMs;
}

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

describe.each([true, false])('a client in one of three racks, with direct: %s', (direct) => {
  it('takes at least 90 % of the bytes of large gets from its rack, and counts them', async () => {
    const cluster = await inThreeRacks(3);
    const { client, bytes } = await clientOf(cluster, { rack: 'c', direct });
    for (const key of KEYS) await cluster.run(client.put(key, LARGE));
    cluster.network.options = { ...cluster.network.options, bytesPerMs: 125_000 };
    await getInTurn(cluster, client, 64);
    for (let round = 0; round < 8; round++)
      await cluster.run(Promise.all(KEYS.map((key) => client.get(key))));
    await cluster.scheduler.advance(100);
    const { a = 0, b = 0, c = 0 } = bytes;
    expect(c / (a + b + c)).toBeGreaterThan(0.9);
    expect(client.stats()).toMatchObject({ rackReadBytes: c, crossRackReadBytes: a + b });
  });

  it.each([
    { cold: ['n1', 'n2', 'n3'], coordinators: ['n2'] },
    { cold: ['n2'], coordinators: ['n1', 'n3'] },
  ])('leaves a replica there that has just started only for warm ones: %o', async (one) => {
    const cluster = await inThreeRacks(3);
    const warmth = (node: string): number => (one.cold.includes(node) ? 0 : 1);
    const { client } = await clientOf(cluster, { rack: 'c', direct, warmth });
    const coordinators = new Set<string>();
    for (const key of KEYS) coordinators.add((await cluster.run(client.get(key))).coordinator);
    expect([...coordinators].sort()).toEqual(one.coordinators);
  });

  it.each(['killed', 'paused', 'slow', 'slow from the start'])(
    'passes over a replica there that is %s, as a client without a rack does',
    async (how) => {
      const totalMs = async (rack: string | undefined): Promise<number> => {
        const cluster = await inThreeRacks(3);
        const slowDown = (): void => {
          const latencyMs = (from: string): number => (from === 'n2' ? 40 : 0.2);
          cluster.network.options = { latencyMs, loss: () => 0 };
        };
        if (how === 'slow from the start') slowDown();
        // The coordinators of the other racks have clients too, and so know the usual times.
        await warmClient(cluster, 'other', { direct: false });
        const { client } = await clientOf(cluster, { rack, direct });
        for (const key of KEYS) await cluster.run(client.put(key, 'v', { level: 'all' }));
        await getInTurn(cluster, client, how === 'slow from the start' ? 200 : 20);
        if (how === 'killed') cluster.kill('n2');
        else if (how === 'paused') cluster.at('n2').process.pause();
        else slowDown();
        return sum(await getInTurn(cluster, client, 60));
      };
      // One wait for the slow replica would take 40 ms.
      expect(await totalMs('c')).toBeLessThan((await totalMs(undefined)) + 20);
    },
  );
});

it('returns to its rack soon after a single delay there', async () => {
  const cluster = await inThreeRacks(3);
  const { client, process } = await clientOf(cluster, { rack: 'c' });
  for (const key of KEYS) await cluster.run(client.put(key, 'v', { level: 'all' }));
  cluster.at('n2').process.pause();
  process.after(10, () => cluster.at('n2').process.resume());
  await getInTurn(cluster, client, 1);
  await cluster.scheduler.advance(30);
  expect((await cluster.run(client.get('k1'))).coordinator).toBe('n2');
});

it('waits for its rack while a burst of large values arrives from there', async () => {
  const cluster = await inThreeRacks(3);
  const { client, bytes } = await clientOf(cluster, { rack: 'c' });
  for (const key of KEYS) await cluster.run(client.put(key, LARGE, { level: 'all' }));
  cluster.network.options = { ...cluster.network.options, bytesPerMs: 125_000 };
  await getInTurn(cluster, client, 64);
  const { a, b } = bytes;
  await cluster.run(Promise.all([...KEYS, ...KEYS].map((key) => client.get(key))));
  await getInTurn(cluster, client, 8);
  await cluster.scheduler.advance(100);
  expect(bytes).toMatchObject({ a, b });
});

it('passes over a slow replica in its rack as quickly with concurrent large gets', async () => {
  const totalMs = async (rack: string | undefined): Promise<number> => {
    const cluster = await inThreeRacks(3);
    await warmClient(cluster, 'other', { direct: false });
    const { client } = await clientOf(cluster, { rack });
    for (const key of KEYS) await cluster.run(client.put(key, LARGE, { level: 'all' }));
    const latencyMs = (from: string): number => (from === 'n2' ? 40 : 0.2);
    cluster.network.options = { latencyMs, loss: () => 0 };
    const startMs = cluster.scheduler.nowMs();
    for (let round = 0; round < 10; round++) {
      await cluster.run(Promise.all(KEYS.map((key) => client.get(key))));
      await cluster.scheduler.advance(25);
    }
    return cluster.scheduler.nowMs() - startMs;
  };
  expect(await totalMs('c')).toBeLessThan((await totalMs(undefined)) + 20);
});

it('a coordinator that is no replica takes the value from its own rack', async () => {
  const cluster = await inThreeRacks(6);
  // The other racks are nearer, so only the rack can explain the choice.
  const latencyMs = (from: string, to: string): number => (rackOf(from) === rackOf(to) ? 0.3 : 0.2);
  cluster.network.options = { latencyMs, loss: () => 0 };
  await cluster.scheduler.advance(10_000);
  const { client } = cluster.client('c1', { routing: 'any' });
  const sources = new Set<string>();
  for (const key of KEYS) {
    await cluster.run(client.put(key, 'v', { level: 'all' }));
    const { trace } = await cluster.run(client.get(key, { trace: true }));
    for (const { node, what } of trace?.steps ?? []) if (what === 'full read') sources.add(node);
  }
  expect([...sources].sort()).toEqual(['n1', 'n4']);
});

it('the first get, a scan and a serial read stay in the rack; serial writes do not', async () => {
  const cluster = await inThreeRacks(3);
  await createNamespace(cluster, { name: 'bank', mode: 'serial', defaultLevel: 'serial' });
  await cluster.execute('n1', { kind: 'put', key: 'k' });
  const { client } = cluster.client('c1', { rack: 'c' });
  expect((await cluster.run(client.get('k'))).coordinator).toBe('n2');
  const { rackReadBytes = 0 } = client.stats();
  await cluster.run(client.scan().pages().next());
  expect(client.stats()).toMatchObject({ rackReadBytes: 2 * rackReadBytes, crossRackReadBytes: 0 });
  const writers = new Set<string>();
  for (const key of KEYS) {
    writers.add((await cluster.run(client.put(key, 'v', { namespace: 'bank' }))).coordinator);
    expect((await cluster.run(client.get(key, { namespace: 'bank' }))).coordinator).toBe('n2');
  }
  expect(writers.size).toBeGreaterThan(1);
});

it('an unknown rack gives one warning, and all racks serve', async () => {
  const cluster = await inThreeRacks(3);
  const warnings: KvError[] = [];
  const onWarning = (warning: KvError): number => warnings.push(warning);
  const { client, bytes } = await clientOf(cluster, { rack: 'x', onWarning });
  await createNamespace(cluster, { name: 'other', mode: 'lww', defaultLevel: 'quorum' });
  await cluster.scheduler.advance(11_000);
  await cluster.run(client.get('warm1'));
  await cluster.scheduler.advance(1_000);
  expect(warnings.map(({ code }) => code)).toEqual(['KV_CONFIG_INVALID']);
  expect(warnings[0]?.message).toMatch(/"x".*a, b, c/);
  expect(Object.values(bytes).filter((count) => count > 0)).toHaveLength(3);
});

it('a router reads from its rack, and its metrics count what crosses racks', async () => {
  const cluster = await inThreeRacks(3);
  const { metrics } = await cluster.routers.start('r1', { rack: 'c' });
  const { client } = await warmClient(cluster, 'c1', { endpoints: [LOAD_BALANCER] });
  const bytes = (): number[] =>
    ['rack_read', 'cross_rack_read', 'cross_rack_write'].map((name) =>
      metrics.value(`kv_router_${name}_bytes_total`),
    );
  const before = bytes();
  await cluster.run(client.put('k', 'tea'));
  await cluster.scheduler.advance(100);
  for (let i = 0; i < 3; i++) await cluster.run(client.get('k'));
  expect(bytes().map((count, at) => count - before[at]!)).toEqual([9, 0, 8]);
});
