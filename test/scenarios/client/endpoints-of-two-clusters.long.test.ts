import { describe, expect, it } from 'vitest';
import { DashboardSource } from '../../../src/cli/cluster/dashboard-source.js';
import type { KvClient } from '../../../src/client/client.js';
import type { KvError } from '../../../src/core/errors.js';
import { NEW_CLUSTER_SETTINGS } from '../../../src/core/settings.js';
import type { WatchTick } from '../../../src/core/views/event-views.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import type { SimClientOptions } from '../../../src/sim/sim-cluster.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

const MISMATCH = { code: 'KV_CLUSTER_MISMATCH' };
const ORDERS = ['n1 n2 n3', 'n1 n3 n2', 'n2 n1 n3', 'n2 n3 n1', 'n3 n1 n2', 'n3 n2 n1'];
const endpointsOf = (names: string) => names.split(' ').map((host) => ({ host, port: 7400 }));

let clients = 0;

function clientOf(cluster: BootedCluster, names: string, options: SimClientOptions = {}) {
  const warnings: KvError[] = [];
  const { client } = cluster.client(`c${++clients}`, {
    endpoints: endpointsOf(names),
    routing: 'any',
    clusterChoice: 'majority',
    onWarning: (warning) => warnings.push(warning),
    ...options,
  });
  return { client, warnings };
}

async function withKey(): Promise<BootedCluster> {
  const cluster = await BootedCluster.of(3);
  await cluster.execute('n1', { kind: 'put', key: 'k', value: 'v', level: 'all' });
  return cluster;
}

async function loseDisk(cluster: BootedCluster): Promise<BootedCluster> {
  cluster.kill('n1');
  cluster.addMachine('n1', new MemoryDisk());
  // Otherwise the node would stop as soon as its former peers call.
  cluster.startOptions = { ...cluster.startOptions, trust: ['init'] };
  await cluster.start('n1', { kind: 'init', clusterName: 'sim', settings: NEW_CLUSTER_SETTINGS });
  return cluster;
}

const read = async (client: KvClient): Promise<string | undefined> =>
  (await client.get('k')).text();

describe('a client whose first node lost its disk and restarted with --init', () => {
  it.each(['any', 'token'] as const)(
    'follows the majority and warns once, in any order, with routing %s',
    async (routing) => {
      const cluster = await loseDisk(await withKey());
      const original = cluster.at('n2').node.clusterId();
      for (const order of ORDERS) {
        const { client, warnings } = clientOf(cluster, order, { routing });
        expect(await cluster.run(read(client))).toBe('v');
        expect(await cluster.run(client.get('missing'))).toMatchObject({ found: false });
        expect(await cluster.run(client.status())).toMatchObject({ clusterId: original });
        expect(warnings).toMatchObject([MISMATCH]);
        client.close();
      }
    },
  );

  it('sends neither its first write nor its first admin call to the new cluster', async () => {
    const cluster = await loseDisk(await withKey());
    await cluster.run(clientOf(cluster, 'n1 n2 n3').client.put('k', 'w'));
    expect(cluster.view('n1').metadata.opened).toBe(false);
    const namespaces = await cluster.run(clientOf(cluster, 'n1 n2 n3').client.namespaces());
    expect(namespaces.viewedFrom).toBe('n2');
  });

  it('waits for the majority if the new cluster answers first', async () => {
    const cluster = await loseDisk(await withKey());
    const slow = ['n2', 'n3'].map((name) => cluster.at(name).process);
    for (const process of slow) process.pause();
    const value = read(clientOf(cluster, 'n1 n2 n3').client);
    await cluster.scheduler.advance(1_500);
    for (const process of slow) process.resume();
    expect(await cluster.run(value)).toBe('v');
  });

  it('fails every call while the majority is silent', async () => {
    const cluster = await loseDisk(await withKey());
    for (const name of ['n2', 'n3']) cluster.at(name).process.pause();
    const { client } = clientOf(cluster, 'n1 n2 n3');
    expect(await cluster.failure(client.get('k'))).toMatchObject(MISMATCH);
    expect(await cluster.failure(client.put('k', 'w'))).toMatchObject(MISMATCH);
    for (const name of ['n2', 'n3']) cluster.at(name).process.resume();
    await cluster.scheduler.advance(5_000);
    expect(await cluster.run(read(client))).toBe('v');
  });

  it('does not say "not found" while the majority is down, nor once it is back', async () => {
    const cluster = await loseDisk(await withKey());
    for (const name of ['n2', 'n3']) cluster.kill(name);
    const { client } = clientOf(cluster, 'n1 n2 n3');
    expect(await cluster.failure(client.get('k'))).toMatchObject(MISMATCH);
    for (const name of ['n2', 'n3']) await cluster.start(name);
    await cluster.scheduler.advance(5_000);
    expect(await cluster.failure(client.get('k'))).toMatchObject(MISMATCH);
    expect(await cluster.failure(client.put('k', 'w'))).toMatchObject(MISMATCH);
  });

  it.each(['n1 n2', 'n2 n1'])('fails on a tie between %s, but can show a status', async (order) => {
    const cluster = await loseDisk(await withKey());
    const { client } = clientOf(cluster, order);
    expect(await cluster.failure(client.put('k', 'w'))).toMatchObject(MISMATCH);
    expect(await cluster.failure(client.namespaces())).toMatchObject(MISMATCH);
    const lenient = clientOf(cluster, order, { clusterChoice: 'majority-or-first' });
    expect((await cluster.run(lenient.client.status())).viewedFrom).toBe(order.slice(0, 2));
    expect(lenient.warnings).toMatchObject([MISMATCH]);
  });

  it('stays with its cluster if it was running before', async () => {
    const cluster = await withKey();
    const { client, warnings } = clientOf(cluster, 'n1 n2 n3');
    expect((await cluster.run(client.status())).viewedFrom).toBe('n1');
    await loseDisk(cluster);
    expect((await cluster.run(client.status())).viewedFrom).toBe('n2');
    await cluster.scheduler.advance(10_000);
    expect((await cluster.run(client.namespaces())).viewedFrom).toBe('n2');
    expect(warnings).toMatchObject([MISMATCH]);
  });

  it('does not take the new node for the member that had its address', async () => {
    const cluster = await loseDisk(await withKey());
    const { client } = clientOf(cluster, 'n2');
    await cluster.run(client.status());
    const n1 = { host: 'n1', port: 7400, node: 'n1' };
    const error = await cluster.failure(client.askNode(n1, (node, ms) => node.drain(true, ms)));
    expect(error.message).toContain('n1:7400 belongs to cluster');
  });

  it('shows the majority in the dashboard, with an alert, and refuses a tie', async () => {
    const cluster = await loseDisk(await withKey());
    const sourceOf = (names: string): DashboardSource =>
      new DashboardSource(
        endpointsOf(names),
        (_, onWarning) => clientOf(cluster, names, { onWarning }).client,
      );
    const first = async (source: DashboardSource): Promise<WatchTick | undefined> => {
      const options = { node: undefined, intervalMs: 1_000 };
      for await (const tick of source.watch(options, new AbortController().signal)) return tick;
      return undefined;
    };
    const tick = await cluster.run(first(sourceOf('n1 n2 n3')));
    expect(tick?.status.viewedFrom).toBe('n2');
    expect(tick?.status.alerts).toContainEqual(expect.objectContaining(MISMATCH));
    const tied = sourceOf('n1 n2');
    expect(await cluster.failure(first(tied))).toMatchObject(MISMATCH);
    expect(tied.refused.reason).toMatchObject(MISMATCH);
  });
});

describe('a client with one endpoint that does not answer', () => {
  it.each(['n1 n2 n3', 'n2 n3 n1', 'n1 n2', 'n2 n1'])('is not slowed down: %s', async (order) => {
    const cluster = await withKey();
    cluster.at('n1').process.pause();
    await cluster.scheduler.advance(15_000);
    const { client, warnings } = clientOf(cluster, order);
    const beganMs = cluster.scheduler.nowMs();
    expect(await cluster.run(client.get('missing'))).toMatchObject({ found: false });
    await cluster.run(client.namespaces());
    expect(cluster.scheduler.nowMs() - beganMs).toBeLessThan(250);
    expect(warnings).toEqual([]);
  });
});
