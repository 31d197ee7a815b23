import { describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { ChangingCluster, KEYS, MOVE_MS } from '../../support/cluster/changing-cluster.js';

const MIB = 1024 * 1024;
const ALL = ['n1', 'n2', 'n3'];
const namespace = NAMESPACE;

/** Leaves less than the reserve, but by default enough for deletes. */
async function fill(
  cluster: ChangingCluster,
  names: readonly string[],
  freeBytes = 100 * MIB,
): Promise<void> {
  for (const name of names) cluster.machine(name).disk.setFreeBytes(freeBytes);
  await cluster.scheduler.advance(STORE_LIMITS.diskPollMs + 1);
}

async function withNamespace(
  mode: 'serial' | 'siblings',
): Promise<{ readonly cluster: ChangingCluster; readonly client: KvClient }> {
  const cluster = await ChangingCluster.of(3);
  await createNamespace(cluster, { mode, defaultLevel: mode === 'serial' ? 'serial' : 'all' });
  await cluster.scheduler.advance(2_000);
  return { cluster, client: cluster.client('c1').client };
}

function liveKeysOn(cluster: ChangingCluster, name: string): Promise<readonly string[]> {
  return KEYS.reduce<Promise<readonly string[]>>(async (before, key) => {
    const live = await before;
    return (await cluster.get(name, key, 'one')) === undefined ? live : [...live, key];
  }, Promise.resolve([]));
}

describe('below the disk reserve', () => {
  it('deletes work until most of the reserve is used', async () => {
    const cluster = await ChangingCluster.of(3);
    const { client } = cluster.client('c1');
    await fill(cluster, ALL);
    const refused = await cluster.failure(client.put('k1', 'v'));
    expect(refused.replicas[0]?.detail).toContain('delete keys');
    await cluster.run(client.delete('k1', { level: 'all' }));
    expect(await cluster.get('n1', 'k1', 'all')).toBeUndefined();
    await fill(cluster, ALL, MIB);
    const last = await cluster.failure(client.delete('k2'));
    expect(last.code).toBe('KV_DISK_FULL');
    expect(last.replicas[0]?.detail).not.toContain('delete keys');
  });

  it('a serial namespace takes transactions that only delete', async () => {
    const { cluster, client } = await withNamespace('serial');
    for (const key of ['a', 'b', 'c', 'd'])
      await cluster.run(client.put(`{t}${key}`, key, { namespace }));
    await fill(cluster, ALL);
    const remove = (key: string) => ({ kind: 'delete', key: `{t}${key}` }) as const;
    const put = { kind: 'put', key: '{t}e', value: 'e' } as const;
    const ends = await cluster.run(
      Promise.allSettled([
        client.delete('{t}a', { namespace, ifValue: 'a' }),
        client.transact({ writes: [remove('d'), put] }, { namespace }),
        client.transact({ writes: [remove('b'), remove('c')] }, { namespace, id: 'x' }),
        client.delete('{t}d', { namespace, ifValue: 'other', id: 'y' }),
      ]),
    );
    expect(ends).toMatchObject([
      { status: 'fulfilled' },
      { reason: { code: 'KV_DISK_FULL', outcome: 'not_applied' } },
      { status: 'fulfilled' },
      { reason: { code: 'KV_CONDITION_FAILED' } },
    ]);
    const reads = ['a', 'b', 'c', 'd', 'e'].map((key) => client.get(`{t}${key}`, { namespace }));
    const found = (await cluster.run(Promise.all(reads))).map((read) => read.found);
    expect(found).toEqual([false, false, false, true, false]);
  });

  it('a siblings namespace takes deletes, also one that leaves a sibling', async () => {
    const { cluster, client } = await withNamespace('siblings');
    const { context } = await cluster.run(client.put('k', 'old', { namespace }));
    await cluster.run(client.put('k', 'other', { namespace }));
    await fill(cluster, ALL);
    expect((await cluster.failure(client.put('k', 'v', { namespace }))).code).toBe('KV_DISK_FULL');
    await cluster.run(client.delete('k', { namespace, context }));
    const left = await cluster.run(client.get('k', { namespace }));
    expect(left.text()).toBe('other');
    await cluster.run(client.delete('k', { namespace, context: left.context }));
    expect((await cluster.run(client.get('k', { namespace }))).found).toBe(false);
  });

  /** n3 misses large values and then the deletes of all `KEYS`, and returns with a full disk. */
  async function missDeletes(meanwhile: (cluster: ChangingCluster) => Promise<unknown>) {
    const cluster = await ChangingCluster.of(3);
    await cluster.lose('n3');
    for (let i = 0; i < 100; i++) await cluster.put('n1', `new${i}`, 'x'.repeat(4_000));
    await fill(cluster, ['n1']);
    for (const key of KEYS) await cluster.execute('n1', { kind: 'delete', key, level: 'quorum' });
    await fill(cluster, ['n1'], 10_000 * MIB);
    await meanwhile(cluster);
    cluster.machine('n3').disk.setFreeBytes(100 * MIB);
    await cluster.run(cluster.start('n3'));
    await cluster.scheduler.advance(60_000);
    return cluster;
  }

  it('hints bring deletes, past the values that must wait', async () => {
    const cluster = await missDeletes(() => Promise.resolve());
    expect(await liveKeysOn(cluster, 'n3')).toEqual([]);
    const { nodes } = await cluster.run(cluster.at('n1').node.admin.status());
    expect(nodes[0]?.report?.hints).toMatchObject([{ count: 100 }]);
    await fill(cluster, ['n3'], 10_000 * MIB);
    await cluster.until(() => cluster.keysOn('n3').length === KEYS.length + 100);
  });

  it('repair brings deletes, past the values that must wait', async () => {
    const cluster = await missDeletes((held) =>
      held.run(held.at('n1').node.admin.hints('purge', 'n3')),
    );
    await cluster.run(cluster.at('n1').node.admin.repair({ action: 'start', scope: {} }));
    await cluster.scheduler.advance(MOVE_MS);
    expect(await liveKeysOn(cluster, 'n3')).toEqual([]);
    expect(cluster.keysOn('n3')).toHaveLength(KEYS.length);
  });

  it('data moves to a new node, although the full ones differ', async () => {
    const cluster = await ChangingCluster.of(3);
    const keys = [...KEYS];
    await fill(cluster, ['n1']);
    await fill(cluster, ['n2']);
    for (let i = 0; i < 30; i++) {
      keys.push(`new${i}`);
      await cluster.execute('n3', { kind: 'put', key: `new${i}`, value: 'v', level: 'one' });
    }
    await fill(cluster, ['n3']);
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' }, { checks: 'skip' });
    await cluster.planEnds();
    const gained = keys.filter((key) => cluster.replicas('n1', key).includes('n4'));
    expect(cluster.keysOn('n4')).toEqual(gained.sort());
  });

  it('a node is not given more data by a plan', async () => {
    const cluster = await ChangingCluster.of(4);
    await fill(cluster, ['n2']);
    expect(await cluster.refusal('n1', { action: 'leave', node: 'n4' }, { commit: true })).toMatch(
      /n2 has .* free/,
    );
  });
});
