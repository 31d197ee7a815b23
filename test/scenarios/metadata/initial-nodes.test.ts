import { describe, expect, it } from 'vitest';
import { decodeSnapshot, encodeSnapshot } from '../../../src/core/metadata/metadata-codec.js';
import { NEW_CLUSTER_SETTINGS } from '../../../src/core/settings.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

const PUT = { kind: 'put', key: 'k', value: 'v', level: 'all' } as const;

function waiting(joined: number, wanted: number): object {
  const message = expect.stringContaining(`has ${joined} of ${wanted} nodes`) as string;
  return { code: 'KV_UNAVAILABLE', outcome: 'not_applied', message };
}

/** Starts a node with or without the setting. */
async function start(cluster: BootedCluster, name: string, initialNodes?: number): Promise<void> {
  const isKnown = cluster.machines().some((machine) => machine.name === name);
  const [seed] = cluster.running();
  cluster.startOptions = { initialNodes };
  if (isKnown) await cluster.start(name);
  else if (seed === undefined)
    await cluster.start(name, { kind: 'init', clusterName: 'sim', settings: NEW_CLUSTER_SETTINGS });
  else {
    const seeds = [peerAddressOf(seed.machine.name)];
    await cluster.start(name, { kind: 'join', clusterId: seed.node.clusterId(), seeds });
  }
  await cluster.scheduler.advance(3_000);
}

/** Starts n1, n2, ... with one setting each. */
async function forming(...settings: readonly (number | undefined)[]): Promise<BootedCluster> {
  const cluster = new BootedCluster(new Scheduler(eachTurn), 1);
  for (const [i, setting] of settings.entries()) await start(cluster, `n${i + 1}`, setting);
  return cluster;
}

describe('a new cluster that waits for its initial nodes', () => {
  it('refuses every kind of first write on every node until the last one has joined', async () => {
    const cluster = await forming(3, undefined);
    const defaults = { replication: undefined, defaultTtlMs: undefined };
    for (const [mode, defaultLevel] of [
      ['serial', 'serial'],
      ['siblings', 'quorum'],
    ] as const) {
      const namespace = { name: mode, mode, defaultLevel, ...defaults };
      const change = () => ({ kind: 'create-namespace', namespace }) as const;
      await cluster.run(cluster.at('n1').node.metadata.change(change, 5_000));
    }
    await cluster.scheduler.advance(1_000);
    for (const host of ['n1', 'n2']) {
      const endpoints = [{ host, port: 7400 }];
      const { client } = cluster.client(`c-${host}`, { endpoints, routing: 'any' });
      const mark = { step: 'begin', backup: '20260101-000000-abcd', namespaces: [] } as const;
      const writes = [
        () => client.put('k', 'v'),
        () => client.put('k', 'v', { level: 'any' }),
        () => client.delete('k'),
        () => client.put('k', 'v', { namespace: 'siblings' }),
        () => client.put('k', 'v', { namespace: 'serial', ifAbsent: true }),
        () => client.add('k', 1, { namespace: 'serial' }),
        () => cluster.at(host).node.restore.mark(mark, 2_000),
      ];
      for (const write of writes)
        expect(await cluster.failure(write())).toMatchObject(waiting(2, 3));
      for (const namespace of ['default', 'serial', 'siblings'])
        expect(await cluster.run(client.get('k', { namespace }))).toMatchObject({ found: false });
    }
    await start(cluster, 'n3');
    expect(await cluster.execute('n2', PUT)).toMatchObject({ acks: { length: 3 } });
    expect(cluster.view('n2').metadata.initialNodes).toBeUndefined();
  });

  it('is critical in its status until then', async () => {
    const cluster = await forming(3, undefined);
    const status = () => cluster.run(cluster.at('n2').node.admin.status());
    expect(await status()).toMatchObject({
      health: 'CRITICAL',
      initialNodes: 3,
      alerts: [{ code: 'KV_AWAITING_NODES', hints: ['kv status --until healthy --nodes 3'] }],
    });
    await start(cluster, 'n3');
    expect(await status()).toMatchObject({ health: 'HEALTHY', initialNodes: undefined });
  });

  it('keeps waiting after restarts without the setting, and in a snapshot', async () => {
    const cluster = await forming(3, undefined);
    for (const name of ['n1', 'n2']) cluster.kill(name);
    for (const name of ['n1', 'n2']) await start(cluster, name);
    expect(await cluster.failure(cluster.execute('n2', PUT))).toMatchObject(waiting(2, 3));
    const { metadata } = cluster.view('n1');
    expect(decodeSnapshot(encodeSnapshot(metadata))).toEqual(metadata);
  });

  it.each(['n1', 'n2'])('takes another number when %s restarts with it', async (name) => {
    const cluster = await forming(30, 30);
    cluster.kill(name);
    await start(cluster, name, 2);
    expect(await cluster.execute('n1', PUT)).toMatchObject({ acks: { length: 2 } });
  });

  it('takes a higher number from a node that joins, but not a lower one', async () => {
    const cluster = await forming(undefined, 4, 3);
    expect(await cluster.failure(cluster.execute('n3', PUT))).toMatchObject(waiting(3, 4));
  });

  it('ignores the setting once it holds data', async () => {
    const cluster = await forming(1);
    await cluster.execute('n1', PUT);
    cluster.kill('n1');
    await start(cluster, 'n1', 3);
    await cluster.execute('n1', PUT);
    expect(cluster.view('n1').metadata.initialNodes).toBeUndefined();
  });
});
