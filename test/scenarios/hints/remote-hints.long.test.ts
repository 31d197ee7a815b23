import { describe, expect, it } from 'vitest';
import { EAST, keysOf, LinkedCentres, WEST } from '../../support/cluster/linked-centres.js';

const KEYS = keysOf(200);

/** Writes in the east during a partition, the first half before the west counts as down. */
async function partitioned(mode: 'lww' | 'siblings' | 'serial' = 'lww'): Promise<LinkedCentres> {
  const cluster = await LinkedCentres.open(6);
  await cluster.create('app', mode === 'serial' ? { mode, home: 'east' } : { mode });
  const put = { namespace: 'app', level: mode === 'serial' ? '' : 'local-quorum' };
  cluster.cut(EAST, WEST);
  await cluster.writeAll(KEYS.slice(0, 100), put);
  await cluster.scheduler.advance(15_000);
  await cluster.writeAll(KEYS.slice(100), put);
  await cluster.scheduler.advance(3_000);
  expect(cluster.total('kv_node_hints')).toBe(3 * KEYS.length);
  return cluster;
}

async function drained(cluster: LinkedCentres, left = 0): Promise<void> {
  await cluster.until(() => cluster.total('kv_node_hints') === left);
}

describe('the hints for three replicas in another data centre', () => {
  it.each(['lww', 'siblings', 'serial'] as const)('cross the link once in %s', async (mode) => {
    const cluster = await partitioned(mode);
    const copies = await cluster.copiesDuring(KEYS, async () => {
      cluster.network.healAll();
      await drained(cluster);
    });
    expect(copies).toBeLessThan(1.2);
    for (const name of WEST) expect(cluster.keysOn(name)).toHaveLength(KEYS.length);
    expect(cluster.total('kv_node_hints_delivered_total')).toBe(3 * KEYS.length);
  });

  it('cross once if the holder restarts, and one replica returns a little later', async () => {
    const cluster = await partitioned();
    cluster.kill('n1');
    await cluster.start('n1');
    const copies = await cluster.copiesDuring(KEYS, async () => {
      cluster.network.healAll();
      cluster.isolate('n6');
      await cluster.until(() => cluster.sees('n1', 'n4') === 'up');
      await cluster.scheduler.advance(1_500);
      cluster.network.healAll();
      await drained(cluster);
    });
    expect(copies).toBeLessThan(1.2);
  });

  it('do not wait long for a replica that stays down, and remain for it', async () => {
    const cluster = await partitioned();
    cluster.kill('n6');
    const copies = await cluster.copiesDuring(KEYS, async () => {
      cluster.network.healAll();
      await drained(cluster, KEYS.length);
    });
    expect(copies).toBeLessThan(1.2);
    await cluster.start('n6');
    await drained(cluster);
    expect(cluster.keysOn('n6')).toHaveLength(KEYS.length);
  });

  it('cross once to a replica that is slow with background work', async () => {
    const cluster = await partitioned();
    cluster.diskDelayMs = (name, step) => (name === 'n5' && step === 'sync' ? 150 : 0);
    const resends = cluster.total('kv_coordinator_forward_resends_total');
    cluster.network.healAll();
    await drained(cluster);
    expect(cluster.total('kv_coordinator_forward_resends_total')).toBe(resends);
  });

  it('are not taken along for a paused target', async () => {
    const cluster = await partitioned();
    cluster.at('n1').node.hints.pause(cluster.at('n5').node.nodeId);
    cluster.network.healAll();
    await drained(cluster, KEYS.length);
    expect(cluster.keysOn('n5')).toEqual([]);
  });

  it('all arrive if a replica is killed during the replay', async () => {
    const cluster = await partitioned();
    cluster.network.healAll();
    await cluster.until(() => cluster.total('kv_node_hints') < 2 * KEYS.length);
    cluster.kill('n4');
    await cluster.stored(['n5', 'n6'], KEYS);
    await cluster.start('n4');
    await drained(cluster);
    expect(cluster.keysOn('n4')).toHaveLength(KEYS.length);
  });
});
