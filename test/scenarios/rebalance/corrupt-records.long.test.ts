import { describe, expect, it } from 'vitest';
import { expected } from '../../../src/core/errors.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { createNamespace } from '../../../src/sim/serial/serial-calls.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';

const NOW = { commit: true, checks: 'enabled' } as const;
const NAMES = ['n1', 'n3', 'n4', 'n5'];
const NAMESPACES = ['default', 'serial', 'carts'];
/** The index keeps the head of a large value, so its version outlasts the damage. */
const LARGE = 'v'.repeat(8192);

let cluster: ChangingCluster;
let key: string;

/** Stores a value in each mode on n2, n3 and n4. */
async function boot(value: string): Promise<void> {
  cluster = await ChangingCluster.of(5, 1, (one) => {
    one.startOptions = { repairCycleMs: 86_400_000 };
    for (let n = 1; n <= 5; n++) one.machine(`n${n}`).disk.setDefaultFreeBytes(2 ** 40);
  });
  await createNamespace(cluster);
  await createNamespace(cluster, { name: 'carts', mode: 'siblings', defaultLevel: 'quorum' });
  key = cluster.keyWhere('n1', (replicas) => replicas.toSorted().join() === 'n2,n3,n4');
  const { client } = cluster.client('c1');
  for (const namespace of NAMESPACES) await cluster.run(client.put(key, value, { namespace }));
  await cluster.scheduler.advance(5_000);
}

function corrupt(name: string): void {
  const bytes = utf8Encode(key);
  for (const { id } of cluster.view('n1').metadata.namespaces) {
    const dataKey = encodeDataKey({ namespace: id, token: tokenOf(bytes), key: bytes });
    cluster.machine(name).disk.damage(SHARD_FOLDER, dataKey, (record) => {
      record[record.length - 5]! ^= 1;
      return record;
    });
  }
}

/** Leaves the last write only on n3, and on n2, which dies with its hints. */
async function loseAfterWrite(value: string): Promise<void> {
  cluster.isolate('n4');
  for (const namespace of NAMESPACES)
    await cluster.execute('n2', { kind: 'put', namespace, key, value, level: '' });
  await cluster.scheduler.advance(100);
  cluster.kill('n2');
  cluster.network.healAll();
  corrupt('n3');
  await cluster.until(() => NAMES.every((name) => cluster.sees(name, 'n2') === 'down'));
}

async function expectFound(found: boolean): Promise<void> {
  const { client } = cluster.client('c2');
  for (const namespace of NAMESPACES)
    expect(await cluster.run(client.get(key, { namespace }))).toMatchObject({ found });
}

describe('a plan that meets a corrupt record', () => {
  it('removes a dead owner, but undoes a serial write only with --forget', async () => {
    await boot('v');
    await loseAfterWrite('new');
    await cluster.change('n1', { action: 'remove', node: 'n2' }, NOW);
    await cluster.scheduler.advance(30_000);
    const reasons = cluster.running().map(({ node }) => node.plan().waitsFor);
    expect(reasons.join()).toMatch(/corrupt on n3.*--forget/);
    await cluster.change('n1', { action: 'forget', node: 'n2' }, NOW);
    await cluster.planEnds();
    await expectFound(true);
  });

  it.each([1, 8192])('forgets the other owners of %i bytes', async (bytes) => {
    await boot('v'.repeat(bytes));
    for (const node of ['n2', 'n4']) await cluster.lose(node);
    corrupt('n3');
    for (const node of ['n2', 'n4']) await cluster.change('n1', { action: 'forget', node });
    await cluster.change('n1', { action: 'commit' }, { checks: 'enabled' });
    await cluster.planEnds();
    await expectFound(false);
  });

  it('retires an owner although no copy is readable', async () => {
    await boot('v');
    for (const name of ['n2', 'n3', 'n4']) corrupt(name);
    await cluster.change('n1', { action: 'leave', node: 'n2' }, NOW);
    await cluster.planEnds();
    const events = cluster.running().flatMap(({ node }) => node.events.after(0));
    expect(events.map(({ message }) => message).join()).toContain('corrupt on');
  });
});

describe('automatic healing that meets a corrupt record', () => {
  it('goes on if another replica has the same version', async () => {
    await boot(LARGE);
    await cluster.lose('n2');
    corrupt('n3');
    for (const namespace of NAMESPACES)
      await cluster.execute('n3', { kind: 'get', namespace, key, level: '' }).catch(expected);
    await cluster.change('n1', { action: 'heal', afterMs: 20_000 });
    await cluster.until(() => cluster.members('n1').includes('n2 removed'));
    await expectFound(true);
  });

  it('does not take an older version for it', async () => {
    await boot(LARGE);
    await loseAfterWrite(`${LARGE} new`);
    for (let reads = 0; reads < 3; reads++) {
      await expect(cluster.get('n3', key)).rejects.toThrow();
      await cluster.scheduler.advance(10_000);
    }
  });

  it('otherwise keeps saying what to do, and ends once that is done', async () => {
    await boot('v');
    await cluster.change('n1', { action: 'heal', afterMs: 20_000 });
    await loseAfterWrite('new');
    await cluster.stepped('n1', 'prepare');
    await cluster.scheduler.advance(20_000);
    for (let looks = 0; looks < 10; looks++) {
      await cluster.scheduler.advance(700);
      const reasons = cluster.running().map(({ node }) => node.plan().waitsFor);
      expect(reasons.join()).toMatch(/corrupt on n3.*cannot reach n2.*--forget/);
    }
    await cluster.change('n1', { action: 'forget', node: 'n2' }, NOW);
    await cluster.planEnds();
    await expectFound(true);
  });
});
