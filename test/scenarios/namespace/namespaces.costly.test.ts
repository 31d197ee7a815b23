import { beforeEach, describe, expect, it } from 'vitest';
import { decodeDataKey, DATA_KEYS } from '../../../src/core/version/data-key.js';
import type { NamespaceChange, NamespaceChanged } from '../../../src/core/views/namespace-views.js';
import { assert } from '../../../src/stdx/assert.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { BootedCluster, text, type NodeOperation } from '../../support/cluster/booted-cluster.js';

const ORDERS = {
  name: 'orders',
  mode: 'lww',
  replication: undefined,
  defaultTtlMs: undefined,
  defaultLevel: 'quorum',
} as const;

let cluster: BootedCluster;

beforeEach(async () => {
  cluster = await BootedCluster.of(3, 5);
});

async function change(name: string, what: NamespaceChange): Promise<NamespaceChanged> {
  return await cluster.run(cluster.at(name).node.admin.namespaces.change(what, 5_000));
}

async function get(
  name: string,
  operation: Omit<NodeOperation, 'kind'>,
): Promise<string | undefined> {
  const result = await cluster.execute(name, { ...operation, kind: 'get' });
  assert(result.kind === 'read', 'a get returns a read result');
  return text(result);
}

/** Returns the ids of the namespaces that have records on a node's disk. */
function onDisk(name: string): readonly number[] {
  const keys = cluster.machine(name).disk.keys(SHARD_FOLDER, DATA_KEYS);
  return [...new Set(keys.map((key) => decodeDataKey(key).namespace))];
}

describe('a new namespace', () => {
  it('is usable on every node immediately and has its own keys', async () => {
    const { behind } = await change('n1', { action: 'create', namespace: ORDERS });
    expect(behind).toEqual([]);
    await cluster.execute('n2', { kind: 'put', key: 'k', value: 'in default' });
    await cluster.execute('n3', { kind: 'put', key: 'k', value: 'in orders', namespace: 'orders' });
    expect(await get('n1', { key: 'k' })).toBe('in default');
    expect(await get('n2', { key: 'k', namespace: 'orders' })).toBe('in orders');
  });

  it('uses its own replication factor', async () => {
    await change('n1', { action: 'create', namespace: { ...ORDERS, replication: { dc1: 1 } } });
    await cluster.execute('n2', { kind: 'put', key: 'k', value: 'v', namespace: 'orders' });
    await cluster.execute('n2', { kind: 'put', key: 'k', value: 'v', level: 'all' });
    const { id } = cluster.view('n1').metadata.namespaces[1]!;
    expect(['n1', 'n2', 'n3'].filter((name) => onDisk(name).includes(id))).toHaveLength(1);
    expect(['n1', 'n2', 'n3'].filter((name) => onDisk(name).includes(1))).toHaveLength(3);
  });

  it('has a default TTL and a default level that can be altered', async () => {
    await change('n1', {
      action: 'create',
      namespace: { ...ORDERS, defaultTtlMs: 30_000, defaultLevel: 'all' },
    });
    await cluster.execute('n1', {
      kind: 'put',
      key: 'a',
      value: 'v',
      namespace: 'orders',
      level: '',
    });
    await change('n2', {
      action: 'alter',
      name: 'orders',
      defaultTtlMs: 'none',
      defaultLevel: 'one',
    });
    await cluster.execute('n1', {
      kind: 'put',
      key: 'b',
      value: 'v',
      namespace: 'orders',
      level: '',
    });
    expect(cluster.view('n3').metadata.namespaces[1]).toMatchObject({
      defaultTtlMs: undefined,
      defaultLevel: 'one',
    });
    await cluster.scheduler.advance(31_000);
    expect(await get('n3', { key: 'a', namespace: 'orders' })).toBeUndefined();
    expect(await get('n3', { key: 'b', namespace: 'orders' })).toBe('v');
  });

  it('is suggested when a request misspells its name', async () => {
    await change('n1', { action: 'create', namespace: ORDERS });
    const refused = await cluster.failure(get('n2', { key: 'k', namespace: 'order' }));
    expect(refused.code).toBe('KV_NAMESPACE_UNKNOWN');
    expect(refused.message).toContain('did you mean orders?');
  });

  it('is rejected for an unknown data centre, even while a leave is staged', async () => {
    await cluster.execute('n1', { kind: 'put', key: 'k', value: 'v' });
    const leave = { action: 'leave', node: 'n3' } as const;
    const request = { change: leave, checks: 'skip', commit: false, dryRun: false } as const;
    await cluster.run(cluster.at('n1').node.admin.topology.change(request, 5_000));
    const namespace = { ...ORDERS, replication: { dc9: 3 } };
    const refused = await cluster.failure(change('n1', { action: 'create', namespace }));
    expect(refused.code).toBe('KV_USAGE');
    expect(refused.message).toContain('names an unknown data centre, dc9: the cluster has dc1');
  });

  it('with fewer replicas determines cluster health when it is the worst affected', async () => {
    await change('n1', { action: 'create', namespace: { ...ORDERS, replication: { dc1: 1 } } });
    cluster.kill('n3');
    await cluster.until(() => cluster.sees('n1', 'n3') === 'down');
    const status = await cluster.run(cluster.at('n1').node.admin.status());
    expect(status.health).toBe('CRITICAL');
    expect(status.ranges).toMatchObject({
      ...{ full: 0, noQuorum: 16, degraded: 32, total: 48 },
      noQuorumIn: ['orders'],
    });
  });

  it('reports the nodes that have not applied it yet', async () => {
    cluster.kill('n3');
    const { behind } = await change('n1', { action: 'create', namespace: ORDERS });
    expect(behind).toEqual(['n3']);
  });
});

describe('a dropped namespace', () => {
  beforeEach(async () => {
    await change('n1', { action: 'create', namespace: ORDERS });
    for (let i = 0; i < 300; i++)
      await cluster.execute('n1', {
        kind: 'put',
        key: `k${i}`,
        value: 'v',
        namespace: 'orders',
        level: 'all',
      });
    await cluster.execute('n1', { kind: 'put', key: 'k', value: 'kept', level: 'all' });
  });

  it('becomes unreadable, and all nodes delete its data and no other', async () => {
    await change('n2', { action: 'drop', name: 'orders' });
    const refused = await cluster.failure(get('n3', { key: 'k1', namespace: 'orders' }));
    expect(refused.code).toBe('KV_NAMESPACE_UNKNOWN');
    await cluster.until(() => ['n1', 'n2', 'n3'].every((name) => onDisk(name).length === 1));
    expect(await get('n3', { key: 'k' })).toBe('kept');
  });

  it('is empty when recreated, even if a node was down and still has the old data', async () => {
    cluster.kill('n3');
    await change('n1', { action: 'drop', name: 'orders' });
    await change('n1', { action: 'create', namespace: ORDERS });
    await cluster.start('n3');
    await cluster.until(() => cluster.epoch('n3') === cluster.epoch('n1'));
    for (const level of ['one', 'quorum', 'all'])
      expect(await get('n3', { key: 'k7', namespace: 'orders', level })).toBeUndefined();
    await cluster.until(() => onDisk('n3').length === 1);
    await cluster.scheduler.advance(120_000);
    expect(await get('n1', { key: 'k7', namespace: 'orders', level: 'all' })).toBeUndefined();
    expect(onDisk('n1')).toEqual([1]);
  });

  it('leaves the hash tree consistent with the records', async () => {
    await change('n2', { action: 'drop', name: 'orders' });
    await cluster.until(() => ['n1', 'n2', 'n3'].every((name) => onDisk(name).length === 1));
    const { upkeep } = cluster.at('n1').node.admin;
    upkeep.job({ kind: 'verify', action: 'start', range: undefined });
    const state = (): string =>
      upkeep.job({ kind: 'verify', action: 'status', range: undefined }).state;
    await cluster.until(() => state() !== 'running');
    expect(upkeep.job({ kind: 'verify', action: 'status', range: undefined })).toMatchObject({
      state: 'done',
    });
  });
});
