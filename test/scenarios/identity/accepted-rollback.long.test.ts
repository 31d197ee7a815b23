import { describe, expect, it } from 'vitest';
import type { NamespaceMode } from '../../../src/core/metadata/cluster-metadata.js';
import { DEFAULT_SETTINGS } from '../../../src/core/settings.js';
import { eachTurn } from '../../../src/host/turn.js';
import type { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { text } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';

const NAMES = ['n1', 'n2', 'n3'];
let cluster: ChangingCluster;
let images: Map<string, MemoryDisk>;

async function boot(size = 3, settings = DEFAULT_SETTINGS): Promise<void> {
  cluster = new ChangingCluster(new Scheduler(eachTurn), 1);
  cluster.settings = settings;
  images = new Map();
  await cluster.boot(size);
  await cluster.execute('n1', { kind: 'put', key: 'k', value: 'first', level: 'all' });
  await cluster.scheduler.advance(3_000);
}

async function create(via: string, name: string, mode: NamespaceMode = 'lww'): Promise<void> {
  const defaultLevel = mode === 'serial' ? 'serial' : 'quorum';
  const namespace = {
    name,
    mode,
    replication: undefined,
    defaultTtlMs: undefined,
    defaultLevel,
  } as const;
  const { metadata } = cluster.at(via).node;
  await cluster.run(metadata.change(() => ({ kind: 'create-namespace', namespace }), 5_000));
  await cluster.scheduler.advance(100);
}

const namespacesAt = (name: string): readonly string[] =>
  cluster.view(name).metadata.namespaces.map((one) => one.name);

function snapshot(...names: readonly string[]): void {
  for (const name of names) images.set(name, cluster.machine(name).disk.copy());
}

function restore(): void {
  for (const [name, image] of images) {
    if (cluster.find(name) !== undefined) cluster.kill(name);
    cluster.addMachine(name, image.copy());
  }
}

async function accept(...names: readonly string[]): Promise<void> {
  for (const name of names) cluster.acceptingRollback.add(name);
  await cluster.run(Promise.all(names.map((name) => cluster.launch(name).up())));
}

async function recovered(...names: readonly string[]): Promise<void> {
  const isDone = (name: string): boolean =>
    ['recovered from data loss', 'takes part in metadata'].every((start) =>
      cluster
        .at(name)
        .node.events.after(0)
        .some(({ message }) => message.startsWith(start)),
    );
  await cluster.until(() => names.every(isDone), 120_000);
}

describe('an accepted rollback', () => {
  it.each([1, 2, 3])(
    'of %i of three nodes keeps what any node has, in every mode',
    async (count) => {
      await boot();
      await create('n1', 'counters', 'serial');
      await create('n1', 'carts', 'siblings');
      const { client } = cluster.client('c1');
      const write = async (value: string): Promise<void> => {
        await cluster.run(client.put('k', value));
        await cluster.run(client.add('k', 1, { namespace: 'counters' }));
        await cluster.run(client.put('k', value, { namespace: 'carts' }));
        await create('n1', value);
        await cluster.scheduler.advance(6_000);
      };
      const restored = NAMES.slice(0, count);
      for (const name of NAMES) {
        await write(name);
        if (restored.includes(name)) snapshot(name);
      }
      restore();
      await accept(...restored);
      await recovered(...restored);
      cluster.kill('n3');
      expect(text(await cluster.run(client.get('k')))).toBe('n3');
      await write('later');
      expect(text(await cluster.run(client.get('k', { namespace: 'counters' })))).toBe('4');
      const { values } = await cluster.run(client.get('k', { namespace: 'carts' }));
      expect(values.map(({ value }) => utf8Decode(value)).sort()).toEqual(['later', ...NAMES]);
      expect(namespacesAt('n1')).toEqual(expect.arrayContaining(NAMES));
    },
  );

  it('does not help to decide an epoch again, even after a restart', async () => {
    await boot();
    snapshot('n3');
    cluster.kill('n1');
    await create('n2', 'decided');
    await cluster.scheduler.advance(8_000);
    cluster.kill('n2');
    restore();
    await cluster.start('n1');
    await accept('n3');
    cluster.kill('n3');
    await cluster.start('n3');
    await expect(create('n1', 'rival')).rejects.toMatchObject({ code: 'KV_NO_VOTER_MAJORITY' });
    await cluster.start('n2');
    await recovered('n3');
    for (const name of NAMES) expect(namespacesAt(name)).toContain('decided');
  });

  it('of all voters waits for a member that alone holds a later epoch', async () => {
    await boot(4);
    const { members, voters } = cluster.view('n1').metadata;
    const other = members.find(({ nodeId }) => !voters.includes(nodeId))?.name ?? '';
    snapshot(...members.map(({ name }) => name).filter((name) => name !== other));
    await create('n1', 'decided');
    cluster.kill(other);
    restore();
    await accept(...images.keys());
    await cluster.scheduler.advance(20_000);
    await expect(create('n1', 'rival')).rejects.toMatchObject({ code: 'KV_NO_VOTER_MAJORITY' });
    await cluster.start(other);
    await recovered(...images.keys());
    for (const { name } of members) expect(namespacesAt(name)).toContain('decided');
  });

  it('lets the operator recover the voters if another node never returns', async () => {
    await boot();
    snapshot('n1', 'n2');
    cluster.kill('n3');
    restore();
    await accept('n1', 'n2');
    await cluster.scheduler.advance(20_000);
    const { alerts } = await cluster.run(cluster.client('c1').client.status());
    expect(alerts.map(({ code }) => code)).toContain('KV_NO_VOTER_MAJORITY');
    await cluster.change('n1', { action: 'recover', isMinorityMeant: false });
    await create('n2', 'later');
  });

  it('is refused if the images have meanwhile decided an epoch differently', async () => {
    await boot();
    snapshot('n1', 'n2');
    await create('n1', 'decided');
    cluster.kill('n3');
    restore();
    for (const name of images.keys()) await cluster.start(name);
    await create('n1', 'rival');
    for (const name of images.keys()) cluster.kill(name);
    await cluster.start('n3');
    await expect(accept('n1')).rejects.toMatchObject({ code: 'KV_CLUSTER_MISMATCH' });
  });

  it('does not bring back a key whose delete has been purged', async () => {
    await boot(3, { ...DEFAULT_SETTINGS, graceMs: 20_000, hintWindowMs: 10_000 });
    snapshot('n3');
    await cluster.execute('n1', { kind: 'delete', key: 'k', level: 'all' });
    await cluster.scheduler.advance(120_000);
    restore();
    await accept('n3');
    await recovered('n3');
    const { client } = cluster.client('c1');
    expect(text(await cluster.run(client.get('k', { level: 'all' })))).toBeUndefined();
  });

  it('must be repeated if it was interrupted, and then bars the directory that it replaced', async () => {
    await boot();
    snapshot('n3');
    const replaced = cluster.machine('n3').disk;
    restore();
    cluster.diskDelayMs = () => 1;
    cluster.acceptingRollback.add('n3');
    cluster.launch('n3');
    const { disk } = cluster.machine('n3');
    while ((await disk.copy().readFile('loss')) === undefined) await cluster.scheduler.advance(1);
    cluster.kill('n3');
    cluster.acceptingRollback.clear();
    expect((await cluster.startRefused('n3')).message).toContain('rollback was interrupted');
    await accept('n3');
    await recovered('n3');
    cluster.kill('n3');
    cluster.addMachine('n3', replaced);
    expect((await cluster.startRefused('n3')).code).toBe('KV_ROLLED_BACK');
  });

  it('recovers the ranges that the node gained after its image, if it starts cut off', async () => {
    await boot();
    await cluster.join('n4');
    snapshot('n4');
    await cluster.change('n1', { action: 'commit' }, { commit: true });
    await cluster.planEnds();
    const key = cluster.keyWhere('n1', (owners) => !owners.includes('n3'));
    await cluster.lose('n2');
    await cluster.put('n1', key, 'acknowledged');
    cluster.kill('n1');
    await cluster.start('n2');
    restore();
    cluster.isolate('n4');
    await accept('n4');
    await cluster.scheduler.advance(5_000);
    cluster.network.healAll();
    await cluster.scheduler.advance(15_000);
    await expect(cluster.get('n2', key)).rejects.toMatchObject({ code: 'KV_READ_TIMEOUT' });
    await cluster.start('n1');
    await recovered('n4');
    expect(cluster.keysOn('n4')).toContain(key);
  });

  it('of the only node needs no peer', async () => {
    await boot(1);
    snapshot('n1');
    restore();
    await accept('n1');
    await create('n1', 'later');
    expect(text(await cluster.run(cluster.client('c1').client.get('k')))).toBe('first');
  });
});
