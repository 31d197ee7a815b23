import { beforeEach, describe, expect, it } from 'vitest';
import { ChangingCluster, KEYS } from '../../support/cluster/changing-cluster.js';

const EAST = ['n1', 'n2', 'n3'];
const WEST = ['n4', 'n5', 'n6'];
const SLOW = { timeout: 60_000 };

const centreOf = (name: string): string => (EAST.includes(name) ? 'east' : 'west');

/** Counts a key's replicas per data centre. */
function copies(cluster: ChangingCluster, key: string): object {
  const counts: Record<string, number> = {};
  for (const name of cluster.replicas('n1', key))
    counts[centreOf(name)] = (counts[centreOf(name)] ?? 0) + 1;
  return counts;
}

function cut(cluster: ChangingCluster): void {
  for (const east of EAST)
    for (const west of WEST) {
      cluster.network.cut(east, west);
      cluster.network.cut(west, east);
    }
}

describe('a cluster in two data centres', SLOW, () => {
  let cluster: ChangingCluster;

  beforeEach(async () => {
    cluster = await ChangingCluster.of(6, 3, (made) => {
      made.locationOf = (name) => ({ host: name, rack: `rack-${name}`, dc: centreOf(name) });
    });
  });

  it('keeps three replicas in each', () => {
    for (const key of KEYS) expect(copies(cluster, key)).toEqual({ east: 3, west: 3 });
  });

  it('serves local levels during a partition, rejects global ones, and converges afterwards', async () => {
    cut(cluster);
    await cluster.until(() => WEST.every((name) => cluster.sees('n1', name) === 'down'));
    await cluster.until(() => EAST.every((name) => cluster.sees('n4', name) === 'down'));
    for (const [name, key] of [
      ['n1', 'of the east'],
      ['n4', 'of the west'],
    ] as const) {
      await cluster.execute(name, { kind: 'put', key, value: key, level: 'local-quorum' });
      expect(await cluster.get(name, key, 'local-quorum')).toBe(key);
      for (const level of ['each-quorum', 'quorum'])
        expect(
          (await cluster.failure(cluster.execute(name, { kind: 'put', key: 'k', level }))).code,
        ).toBe('KV_UNAVAILABLE');
    }
    expect(await cluster.get('n4', 'of the east', 'local-quorum')).toBeUndefined();
    cluster.network.healAll();
    await cluster.until(() => cluster.isSettled(6));
    const [all, written] = [
      [...EAST, ...WEST],
      ['of the east', 'of the west'],
    ];
    const hasBoth = (name: string): boolean =>
      written.every((key) => cluster.keysOn(name).includes(key));
    await cluster.until(() => all.every(hasBoth), 120_000);
    expect(await cluster.get('n1', 'of the west', 'local-quorum')).toBe('of the west');
  });

  it('moves data only within the data centre of a joining node', async () => {
    await cluster.join('n7');
    await cluster.change('n1', { action: 'commit' });
    await cluster.planEnds();
    for (const key of KEYS) expect(copies(cluster, key)).toEqual({ east: 3, west: 3 });
    for (const name of EAST) expect(cluster.keysOn(name)).toEqual([...KEYS].sort());
    expect(cluster.keysOn('n7').length).toBeGreaterThan(0);
    await cluster.until(() => cluster.isInPlace(), 120_000);
    for (const key of KEYS) expect(await cluster.get('n7', key, 'each-quorum')).toBe(`v ${key}`);
  });
});
