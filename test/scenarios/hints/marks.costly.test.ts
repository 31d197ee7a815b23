import { beforeEach, describe, expect, it } from 'vitest';
import { REPAIR_MARKS } from '../../../src/node/hints/dirty-slots.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { addNamespace } from '../../support/redis/data-stage.js';

let cluster: BootedCluster;

beforeEach(async () => {
  cluster = await BootedCluster.of(4, 11);
  await put('n1', 'before');
});

async function put(coordinator: string, key: string): Promise<void> {
  await cluster.execute(coordinator, { kind: 'put', key, value: `v ${key}` });
}

/** Counts the dirty slots on a node's disk. */
function marksOf(name: string): number {
  return cluster.machine(name).disk.keys(SHARD_FOLDER, REPAIR_MARKS).length;
}

function counted(name: string): number {
  return cluster.at(name).metrics.value('kv_node_repair_marked_slots');
}

/** Finds a key that n4 owns and the coordinator n1 does not. */
function foreignKey(): string {
  return cluster.keyWhere('n1', (replicas) => !replicas.includes('n1') && replicas.includes('n4'));
}

/** Kills n4, writes the keys and purges the resulting hints. */
async function missOn(keys: readonly string[]): Promise<void> {
  cluster.kill('n4');
  await cluster.until(() => ['n1', 'n2', 'n3'].every((one) => cluster.sees(one, 'n4') === 'down'));
  for (const key of keys) await put('n1', key);
  const { hints } = cluster.at('n1').node;
  await cluster.run(hints.purge(hints.report()[0]?.target ?? ''));
}

it.each(['returns', 'is up already'])(
  'an idle cluster repairs the slots of many namespaces within seconds if their owner %s',
  async (owner) => {
    // The simulator's short repair cycle would keep the cluster busy.
    cluster = await BootedCluster.of(4, 11, (one) => {
      one.startOptions = { repairCycleMs: 86_400_000 };
    });
    await put('n1', 'before');
    const names = ['a', 'b', 'c', 'd', 'e'];
    for (const name of names) await addNamespace(cluster, { name, mode: 'lww' });
    await cluster.scheduler.advance(120_000);
    cluster.kill('n4');
    await cluster.until(() => cluster.sees('n1', 'n4') === 'down');
    for (const namespace of names)
      for (let i = 0; i < 20; i++)
        await cluster.execute('n1', { kind: 'put', namespace, key: `k${i}`, value: 'v' });
    const { hints } = cluster.at('n1').node;
    const target = hints.report()[0]?.target ?? '';
    if (owner !== 'returns') {
      hints.pause(target);
      await cluster.start('n4');
      await cluster.scheduler.advance(60_000);
    }
    await cluster.run(hints.purge(target));
    expect(counted('n1')).toBeGreaterThan(50);
    if (owner === 'returns') await cluster.start('n4');
    const beganMs = cluster.scheduler.nowMs();
    await cluster.until(() => counted('n1') === 0);
    expect(cluster.scheduler.nowMs() - beganMs).toBeLessThan(10_000);
  },
);

it('an idle cluster that was off for days repairs its overdue ranges within seconds', async () => {
  for (const name of ['a', 'b', 'c']) await addNamespace(cluster, { name, mode: 'lww' });
  await cluster.scheduler.advance(120_000);
  const nodes = ['n1', 'n2', 'n3', 'n4'];
  for (const name of nodes) cluster.kill(name);
  await cluster.scheduler.advance(5 * 86_400_000);
  await Promise.all(nodes.map((name) => cluster.start(name)));
  await cluster.scheduler.advance(10_000);
  expect((await cluster.run(cluster.at('n1').node.admin.status())).alerts).toEqual([]);
});

describe('a dirty slot', () => {
  it('stays dirty while an owner is down, and is cleared once all owners are in sync', async () => {
    const key = foreignKey();
    await missOn([key]);
    await cluster.scheduler.advance(120_000);
    expect([marksOf('n1'), counted('n1')]).toEqual([1, 1]);

    await cluster.start('n4');
    await cluster.until(() => marksOf('n1') === 0);
    expect(counted('n1')).toBe(0);
    expect(await cluster.heldBy('n4', key)).toBe(`v ${key}`);
    const events = cluster.at('n1').node.events.after(0);
    const messages = events.filter(({ kind }) => kind === 'repair').map(({ message }) => message);
    expect(messages).toEqual([
      '1 slot marked for repair: hints were dropped',
      '1 slot repaired; 0 still marked for repair',
    ]);
  });

  it('survives a coordinator crash and is then repaired', async () => {
    await missOn([foreignKey()]);
    cluster.kill('n1');
    await cluster.start('n4');
    await cluster.scheduler.advance(60_000);
    await cluster.start('n1');
    expect(marksOf('n1')).toBe(1);
    await cluster.until(() => marksOf('n1') === 0);
    await cluster.until(() => counted('n1') === 0);
  });

  it('is retried if the repairing owner crashes', async () => {
    const key = foreignKey();
    await missOn([key]);
    // Keep crashing the owners, so that none finishes a requested repair.
    await cluster.start('n4');
    for (const name of ['n2', 'n3', 'n4', 'n2', 'n3']) {
      await cluster.scheduler.advance(3_000);
      cluster.kill(name);
      await cluster.start(name);
    }
    await cluster.until(() => marksOf('n1') === 0);
    expect(await cluster.heldBy('n4', key)).toBe(`v ${key}`);
  });
});
