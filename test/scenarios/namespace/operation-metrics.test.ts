import { describe, expect, it } from 'vitest';
import { CONSISTENCY_LEVELS } from '../../../src/core/consistency-level.js';
import type { NamespaceSpec } from '../../../src/core/metadata/cluster-metadata.js';
import { DEFAULT_NAMESPACE } from '../../../src/core/metadata/namespaces.js';
import type { NamespaceChange } from '../../../src/core/views/namespace-views.js';
import { NamespaceOperations } from '../../../src/node/routing/namespace-operations.js';
import { MetricsRecorder } from '../../../src/sim/recorders.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { textOf } from '../../support/docs/pages.js';

const METRIC = 'kv_namespace_operations_total';
const NONE = new Uint8Array(0);

const counts = (cluster: BootedCluster, name = 'n1') => cluster.at(name).metrics.series(METRIC);

async function change(cluster: BootedCluster, what: NamespaceChange): Promise<void> {
  await cluster.run(cluster.at('n1').node.admin.namespaces.change(what, 5_000));
}

function create(cluster: BootedCluster, spec: Partial<NamespaceSpec>): Promise<void> {
  const { id: _id, ...defaults } = DEFAULT_NAMESPACE;
  return change(cluster, { action: 'create', namespace: { ...defaults, name: 'carts', ...spec } });
}

describe('the operations of a namespace', () => {
  it('are counted at the level that applied, until the namespace is dropped', async () => {
    const cluster = await BootedCluster.of(1);
    const put = { kind: 'put', key: 'k', namespace: 'carts', level: '' } as const;
    await create(cluster, { defaultLevel: 'local-quorum' });
    await cluster.execute('n1', put);
    await cluster.execute('n1', { ...put, level: 'local-quorum' });
    await change(cluster, {
      action: 'alter',
      name: 'carts',
      defaultLevel: 'one',
      defaultTtlMs: undefined,
    });
    await cluster.execute('n1', { ...put, kind: 'get' });
    const filter = { prefix: NONE, tag: NONE, from: NONE, to: NONE };
    const page = { ...filter, ...put, keysOnly: true, pageSize: 0, cursor: '' };
    await cluster.run(cluster.at('n1').node.scan(page, 2_000));
    expect(counts(cluster)).toEqual({
      'carts put local-quorum ok': 2,
      'carts get one ok': 1,
      'carts scan one ok': 1,
    });
    expect(cluster.at('n1').metrics.series('kv_availability_attempts_total')['good']).toBe(3);

    await change(cluster, { action: 'drop', name: 'carts' });
    expect(counts(cluster)).toEqual({});
    await create(cluster, {});
    await cluster.execute('n1', put);
    expect(counts(cluster)).toEqual({ 'carts put quorum ok': 1 });
  });

  it('get no label value from a client, and tell its mistakes from failures', async () => {
    const cluster = await BootedCluster.of(3);
    const get = { kind: 'get', key: 'k' } as const;
    for (const text of ['a', 'b', 'constructor']) {
      await cluster.failure(cluster.execute('n1', { ...get, namespace: text }));
      await cluster.failure(cluster.execute('n1', { ...get, level: text }));
    }
    cluster.kill('n2');
    await cluster.failure(cluster.execute('n1', { ...get, level: 'all' }));
    expect(counts(cluster)).toEqual({
      'default get invalid rejected': 3,
      'default get all failed': 1,
    });
  });

  it('are counted once if they are forwarded to the home data centre', async () => {
    const cluster = await BootedCluster.of(2, 1, (one) => {
      one.locationOf = (name) => ({ host: name, rack: 'r', dc: name === 'n1' ? 'east' : 'west' });
    });
    const replication = { east: 1, west: 1 };
    await create(cluster, { mode: 'serial', defaultLevel: 'serial', home: 'west', replication });
    await cluster.execute('n1', { kind: 'put', key: 'k', namespace: 'carts', level: '' });
    expect(cluster.at('n1').metrics.value('kv_serial_forwarded_total')).toBe(1);
    expect([counts(cluster), counts(cluster, 'n2')]).toEqual([{ 'carts put serial ok': 1 }, {}]);
  });

  it('have at most as many series as the manual says', async () => {
    const view = (await BootedCluster.of(1)).view('n1');
    const metrics = new MetricsRecorder();
    const operations = new NamespaceOperations(metrics, { current: () => view });
    for (const kind of ['get', 'exists', 'put', 'delete', 'transact', 'scan'] as const)
      for (const level of [...CONSISTENCY_LEVELS, '', 'x', 'y'])
        for (const outcome of ['ok', 'KV_USAGE', 'KV_SUPERSEDED', 'KV_UNAVAILABLE'] as const)
          operations.count(kind, { namespace: 'default', level }, outcome);
    const { length } = Object.keys(metrics.series(METRIC));
    expect(textOf('docs/reference/metrics.md')).toContain(
      `at most ${length} series for each namespace`,
    );
  });
});
