import { describe, expect, it } from 'vitest';
import type { HotQuery } from '../../../src/core/hot/hot-views.js';
import type { ClientRequest } from '../../../src/core/operations.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

function get(key: string, namespace = 'default'): ClientRequest {
  return { kind: 'get', namespace, key: utf8Encode(key), level: '', trace: false };
}

/** Reads a second, by coordinator. */
type Rates = Readonly<Record<string, number>>;

/** Counts reads in the nodes' sketches without running them, which would take seconds. */
async function count(
  cluster: BootedCluster,
  traffic: readonly (readonly [ClientRequest, Rates])[],
  seconds: number,
): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    for (const [request, rates] of traffic)
      for (const [name, rate] of Object.entries(rates)) {
        const { node, process } = cluster.at(name);
        const startMs = process.clock.monotonicMs();
        const operation = { request, token: tokenOf(request.key), startMs, isForwarded: false };
        for (let i = 0; i < rate; i++) node.admin.hot.history.sketch.count(operation);
      }
    await cluster.scheduler.advance(1000);
  }
}

async function rows(cluster: BootedCluster, query: HotQuery = {}): Promise<[string, number][]> {
  const { keys } = await cluster.run(cluster.at('n1').node.admin.hot.view(query));
  return keys.map(({ key = new Uint8Array(), isTag, readsPerSecond }) => [
    `${isTag ? 'tag ' : ''}${utf8Decode(key)}`,
    readsPerSecond,
  ]);
}

describe('the busiest keys', () => {
  it('add up over all nodes, and a tag is listed unless one key explains it', async () => {
    const cluster = await BootedCluster.of(3);
    expect(await rows(cluster)).toEqual([]);
    const traffic = [
      [get('a'), { n1: 100, n2: 200, n3: 300 }],
      [get('{t}x'), { n2: 150 }],
      [get('{t}y'), { n3: 100 }],
      [get('{u}z'), { n1: 90 }],
      [get('rare'), { n1: 10 }],
    ] as const;
    await count(cluster, traffic, 12);
    expect(await rows(cluster)).toEqual([
      ['a', 600],
      ['tag t', 250],
      ['{t}x', 150],
      ['{t}y', 100],
      ['{u}z', 90],
    ]);
    const { keys } = await cluster.run(cluster.at('n2').node.admin.hot.view({ limit: 1 }));
    expect(keys).toMatchObject([{ share: 600 / 950, replicas: cluster.replicas('n1', 'a') }]);
  });

  it('keep their peaks for an hour, each summed over the same 10 seconds', async () => {
    const cluster = await BootedCluster.of(3);
    await count(cluster, [[get('moved'), { n1: 500, n2: 50 }]], 22);
    await count(cluster, [[get('moved'), { n1: 30, n2: 400 }]], 22);
    await cluster.scheduler.advance(25_000);
    expect(await rows(cluster)).toEqual([]);
    expect(await rows(cluster, { sinceMs: 10_000 })).toEqual([]);
    expect(await rows(cluster, { sinceMs: 900_000 })).toEqual([['moved', 550]]);
    for (const query of [{ sinceMs: 3_600_001 }, { sinceMs: NaN }, { limit: 0 }, { limit: 101 }])
      await expect(rows(cluster, query)).rejects.toMatchObject({ code: 'KV_USAGE' });
    await expect(rows(cluster, { namespace: 'x' })).rejects.toMatchObject({
      code: 'KV_NAMESPACE_UNKNOWN',
    });
  });

  it('count a forwarded serial operation once, and are dropped with their namespace', async () => {
    const cluster = await BootedCluster.of(2, 1, (empty) => {
      empty.locationOf = (name) => ({ host: name, rack: 'a', dc: name === 'n1' ? 'dc1' : 'dc2' });
    });
    await createNamespace(cluster, { home: 'dc1' });
    await cluster.scheduler.advance(1000);
    // n2 forwards its operations to the home data centre.
    const remove = {
      kind: 'delete',
      namespace: NAMESPACE,
      key: utf8Encode('lock'),
      level: '',
      trace: false,
      version: undefined,
    } as const;
    for (const { node } of cluster.running())
      for (let i = 0; i < 107; i++) node.execute(remove, 2000, () => undefined);
    await count(cluster, [[get('a'), { n1: 307 }]], 1);
    await cluster.scheduler.advance(1000);
    const { keys } = await cluster.run(
      cluster.at('n1').node.admin.hot.view({ namespace: NAMESPACE }),
    );
    expect(keys).toMatchObject([{ writesPerSecond: 20, loadPerSecond: 20 }]);
    const { namespaces } = cluster.at('n1').node.admin;
    await cluster.run(namespaces.change({ action: 'drop', name: NAMESPACE }, 5000));
    await createNamespace(cluster);
    expect(await rows(cluster, { sinceMs: 60_000 })).toEqual([['a', 30]]);
  });

  it('name the nodes that are unreachable or down', async () => {
    const cluster = await BootedCluster.of(3);
    const view = () => cluster.run(cluster.at('n1').node.admin.hot.view({}));
    cluster.isolate('n3');
    expect(await view()).toMatchObject({
      nodes: 2,
      uncounted: [{ node: 'n3', cause: 'unreachable' }],
    });
    await cluster.until(() => cluster.sees('n1', 'n3') === 'down');
    expect((await view()).uncounted).toEqual([{ node: 'n3', cause: 'down' }]);
  });
});

describe('KV_HOT_KEY', () => {
  it('is raised once for a key that only all nodes together find busy, and never names it', async () => {
    const cluster = await BootedCluster.of(3);
    const { node, metrics } = cluster.at('n1');
    const alerts = async () => (await cluster.run(node.admin.status())).alerts;
    const canary = get('canary-7c1f');
    const others = [
      [get('b'), { n1: 1900 }],
      [get('c'), { n2: 1900 }],
    ] as const;
    await count(cluster, others, 14);
    await count(cluster, [[canary, { n1: 900, n2: 900, n3: 900 }]], 9);
    expect(await alerts()).toEqual([]);
    await count(cluster, [[canary, { n1: 900, n2: 900, n3: 900 }]], 5);

    const tick = await cluster.run(node.admin.tick(0));
    expect(tick.status).toMatchObject({ health: 'HEALTHY', alerts: [{ code: 'KV_HOT_KEY' }] });
    expect(tick.status.alerts[0]?.message).toContain('default is hot: 2700 operations');
    await cluster.run(node.refreshHealth());
    expect(metrics.series('kv_alerts')).toEqual({ 'KV_HOT_KEY warn cluster ': 1 });
    expect(metrics.value('kv_hot_keys')).toBe(1);
    expect(metrics.value('kv_hot_key_operations_per_second')).toBe(900);
    const logs = cluster.machines().map(({ log }) => log.lines);
    const shared = JSON.stringify([tick, logs], (_, value: unknown) =>
      value instanceof Uint8Array ? value.toHex() : value,
    );
    const token = tokenOf(canary.key);
    for (const trace of ['canary', canary.key.toHex(), String(token), token.toString(16)])
      expect(shared).not.toContain(trace);

    await cluster.scheduler.advance(5000);
    expect(await alerts()).toEqual([]);
    expect(metrics.value('kv_hot_keys')).toBe(0);
  });

  it('names the namespace of the busiest tag, unless a busy key has that tag', async () => {
    const cluster = await BootedCluster.of(1);
    await createNamespace(cluster);
    const { hot } = cluster.at('n1').node.admin;
    const unrelated = [get('{t}x'), { n1: 2100 }] as const;
    const tagged = (key: string, n1: number) => [get(`{t}${key}`, NAMESPACE), { n1 }] as const;
    await count(cluster, [unrelated, tagged('a', 1500), tagged('b', 1500)], 15);
    expect(hot.report()).toMatchObject({ namespace: NAMESPACE, isTag: true });
    await count(cluster, [unrelated, tagged('a', 2500), tagged('b', 500)], 15);
    expect(hot.report()).toMatchObject({ namespace: NAMESPACE, isTag: false });
  });
});
