import { beforeEach, describe, expect, it } from 'vitest';
import { REPAIR_MARKS } from '../../../src/node/hints/dirty-slots.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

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
