import { describe, expect, it } from 'vitest';
import type { NamespaceMode } from '../../../src/core/metadata/cluster-metadata.js';
import { namespaceNamed, newOptions } from '../../../src/core/metadata/namespaces.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import { NEW_CLUSTER_SETTINGS } from '../../../src/core/settings.js';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { loseStore } from '../../../src/sim/faults/data-loss.js';
import type { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { watermarkOnDisk } from '../../../src/sim/run/watermark-on-disk.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster, KEYS } from '../../support/cluster/changing-cluster.js';

const WINDOW_MS = 20_000;
const GRACE_MS = 60_000;
/** From a value's expiry to its purge, in every mode. */
const BOUND_MS = GRACE_MS + 2 * WINDOW_MS + 20_000;
const MODES = ['lww', 'serial', 'siblings'] as const;
const NAMES = ['n1', 'n2', 'n3'];
const ENDED = Array.from({ length: 30 }, (_, i) => `ended${i}`);
const IN_NAMESPACE = { namespace: 'sessions' };

let cluster: ChangingCluster;
let client: ReturnType<ChangingCluster['client']>['client'];

const pass = (ms: number) => cluster.scheduler.advance(ms);
const admin = () => cluster.at('n1').node.admin;
const imageOf = (name: string) => cluster.machine(name).disk.copy();
const endedOn = (name: string) => cluster.keysOn(name).filter((key) => ENDED.includes(key));

/** Gives each of `ENDED` a value without an expiry. No regular repair runs. */
async function boot(size: number, mode: NamespaceMode = 'lww'): Promise<void> {
  cluster = await ChangingCluster.of(size, 1, (one) => {
    withLittleUpkeep(one);
    one.settings = { ...NEW_CLUSTER_SETTINGS, hintWindowMs: WINDOW_MS, graceMs: GRACE_MS };
  });
  const namespace = { name: 'sessions', mode, replication: undefined, ...newOptions(mode, {}) };
  await cluster.run(admin().namespaces.change({ action: 'create', namespace }, 5_000));
  ({ client } = cluster.client('c1'));
  await put(ENDED, 'lasting');
  await pass(3_000);
}

async function put(keys: readonly string[], value: string, ttlMs?: number): Promise<void> {
  for (const key of keys) {
    const { context } = await cluster.run(client.get(key, IN_NAMESPACE));
    await cluster.run(client.put(key, value, { ttlMs, context, ...IN_NAMESPACE }));
  }
}

async function valuesOf(keys: readonly string[]): Promise<readonly string[]> {
  const values: string[] = [];
  for (const key of keys) {
    const { value } = await cluster.run(client.get(key, IN_NAMESPACE));
    if (value !== undefined) values.push(utf8Decode(value));
  }
  return values;
}

async function untilPurged(): Promise<void> {
  const kept = () => cluster.running().flatMap(({ machine }) => endedOn(machine.name));
  for (let leftMs = BOUND_MS; leftMs > 0 && kept().length > 0; leftMs -= 1_000) await pass(1_000);
  expect(kept()).toEqual([]);
}

/** Afterwards no repair raises a cut-off for a day, so an owner has one only if it was given one. */
async function endAndPurge(): Promise<void> {
  await put(ENDED, 'ending', 1_000);
  await untilPurged();
  const values = { 'hint-window': '1d', 'tombstone-grace': '365d' };
  await cluster.run(admin().settings.call({ values, dryRun: false }, 5_000));
}

async function rollBack(images: Readonly<Record<string, MemoryDisk>>): Promise<void> {
  const names = Object.keys(images);
  for (const [name, image] of Object.entries(images)) {
    if (cluster.find(name) !== undefined) cluster.kill(name);
    cluster.addMachine(name, image);
    cluster.acceptingRollback.add(name);
  }
  await cluster.run(Promise.all(names.map((name) => cluster.launch(name).up())));
  await recovered(names);
}

async function recovered(names: readonly string[]): Promise<void> {
  const isDone = (name: string): boolean =>
    cluster
      .at(name)
      .node.events.after(0)
      .some(({ message }) => message.startsWith('recovered from data loss'));
  await cluster.until(() => names.every(isDone), 120_000);
}

/** Returns the owners whose watermark for one of `ENDED` is not above `ms`. */
function ownersBelow(ms: number): readonly string[] {
  const view = cluster.view('n1');
  const namespace = namespaceNamed(view.metadata.namespaces, 'sessions');
  const below = ENDED.map(utf8Encode).flatMap((key) => {
    const token = tokenOf(key);
    const dataKey = encodeDataKey({ namespace: namespace.id, token, key });
    const { read } = view.ownersOf(namespace, token);
    return view.metadata.members
      .filter(({ nodeId }) => read.includes(nodeId))
      .filter(({ name }) => watermarkOnDisk(cluster.machine(name).disk, dataKey) <= ms);
  });
  return [...new Set(below.map(({ name }) => name))];
}

async function commit(...changes: readonly Parameters<ChangingCluster['change']>[1][]) {
  for (const change of changes) await cluster.change('n1', change, { checks: 'skip' });
  await cluster.change('n1', { action: 'commit' }, { checks: 'skip' });
  await cluster.planEnds();
}

describe('an owner gets the cut-offs of a range', () => {
  it.each<[string, () => Promise<void>]>([
    ['that another leaves', () => commit({ action: 'leave', node: 'n4' })],
    [
      'whose owner is removed as dead',
      () => cluster.lose('n4').then(() => commit({ action: 'remove', node: 'n4' })),
    ],
    [
      'whose dead owner it replaces',
      async () => {
        await cluster.join('n5');
        await cluster.lose('n4');
        await commit({ action: 'replace', node: 'n4', by: 'n5' });
      },
    ],
    [
      'that gets more replicas',
      () => commit({ action: 'replicate', namespace: 'sessions', replication: { dc1: 4 } }),
    ],
    [
      'that it has lost with its store',
      async () => {
        cluster.kill('n4');
        loseStore(cluster.machine('n4').disk);
        cluster.acceptingLoss.add('n4');
        await cluster.start('n4');
        await recovered(['n4']);
      },
    ],
  ])('%s', async (_, gain) => {
    await boot(4);
    const lastingMs = cluster.machine('n1').clock.wallMs();
    await endAndPurge();
    await gain();
    expect(ownersBelow(lastingMs)).toEqual([]);
  });
});

describe.each(MODES)('in %s mode, an old image revives no purged key', (mode) => {
  it('after its other owners have changed', async () => {
    await boot(3, mode);
    const image = imageOf('n3');
    await endAndPurge();
    for (const name of ['n4', 'n5']) await cluster.join(name);
    await commit();
    await rollBack({ n3: image });
    expect(await valuesOf(ENDED)).toEqual([]);
  });

  it('beside newer images of all other owners, even if it has cut-offs of its own', async () => {
    await boot(3, mode);
    await put(['first'], 'ending', 1_000);
    await pass(BOUND_MS);
    await cluster.run(admin().repair({ action: 'start', scope: {} }));
    await pass(5_000);
    const n3 = imageOf('n3');
    await put(['kept'], 'kept');
    await endAndPurge();
    await rollBack({ n1: imageOf('n1'), n2: imageOf('n2'), n3 });
    expect(await valuesOf([...ENDED, 'kept'])).toEqual(['kept']);
    for (const name of NAMES) expect(cluster.keysOn(name)).toEqual([...KEYS, 'kept'].sort());
  });
});

it('an old image adds no purged sibling to a key that was written again', async () => {
  await boot(3, 'siblings');
  const n3 = imageOf('n3');
  await endAndPurge();
  // Another owner's dots do not cover the purged ones.
  for (const [at, key] of ENDED.entries())
    await cluster.execute(NAMES[at % 3]!, { kind: 'put', key, value: 'again', ...IN_NAMESPACE });
  await rollBack({ n3 });
  for (const key of ENDED) {
    const { values } = await cluster.run(client.get(key, { level: 'all', ...IN_NAMESPACE }));
    expect(values.map(({ value }) => utf8Decode(value))).toEqual(['again']);
  }
});

describe('the cut-offs of an image', () => {
  it('outlast an interrupted start', async () => {
    await boot(3);
    const old = { n2: imageOf('n2'), n3: imageOf('n3') };
    await endAndPurge();
    for (const name of NAMES) cluster.kill(name);
    cluster.diskDelayMs = () => 1;
    cluster.acceptingRollback.add('n1');
    cluster.launch('n1');
    while ((await imageOf('n1').readFile('loss')) === undefined) await pass(1);
    await pass(3);
    cluster.kill('n1');
    const note = await imageOf('n1').readFile('loss');
    expect(note && utf8Decode(note)).toMatch(/^begun/);
    await rollBack({ n1: imageOf('n1'), ...old });
    expect(await valuesOf(ENDED)).toEqual([]);
  });

  it('delete nothing if the image has lost records', async () => {
    await boot(3);
    const old = { n2: imageOf('n2'), n3: imageOf('n3') };
    await put(['first'], 'ending', 1_000);
    await pass(BOUND_MS);
    const n1 = imageOf('n1');
    n1.loseFolder('log-0');
    await rollBack({ n1, ...old });
    expect(await valuesOf(ENDED)).toHaveLength(ENDED.length);
  });
});

describe('beside a full owner that misses writes', () => {
  const MISSED = Array.from({ length: 20 }, (_, i) => `missed${i}`);
  const ROOM_FOR_DELETES = STORE_LIMITS.diskReserveBytes - 1024 ** 2;
  const NO_ROOM = 1024 ** 2;

  async function fill(freeBytes: number | undefined): Promise<void> {
    cluster.machine('n3').disk.setFreeBytes(freeBytes);
    await pass(STORE_LIMITS.diskPollMs + 1);
  }

  it.each(MODES)('all owners purge in %s mode, and no write is lost', async (mode) => {
    await boot(3, mode);
    // Some missed keys share their slots with ended ones.
    const missed = [...MISSED, ...ENDED.slice(0, 5).map((key) => `{${key}}missed`)];
    await put(ENDED, 'ending', 1_000);
    await fill(NO_ROOM);
    await put(missed, 'missed');
    await cluster.execute('n1', { kind: 'delete', key: 'k0' });
    await untilPurged();
    await pass(BOUND_MS);
    expect(cluster.keysOn('n3')).toEqual(KEYS.toSorted());
    await fill(undefined);
    await cluster.until(() => missed.every((key) => cluster.keysOn('n3').includes(key)), 60_000);
    expect(await valuesOf(missed)).toHaveLength(missed.length);
    expect(await cluster.get('n1', 'k0', 'all')).toBeUndefined();
  });

  it('keys that expire later are purged too, unless a missed write is near', async () => {
    await boot(3);
    await put(ENDED, 'ending', 30_000);
    await fill(ROOM_FOR_DELETES);
    await put([...MISSED, '{ended0}missed'], 'missed');
    await pass(30_000 + BOUND_MS);
    expect(NAMES.map(endedOn)).toEqual([['ended0'], ['ended0'], ['ended0']]);
    const { namespaces } = await cluster.run(admin().upkeep.tombstones());
    const held = namespaces.find(({ namespace }) => namespace === 'sessions')?.ranges[0];
    expect(held).toMatchObject({ heldBy: 'not-repaired', full: ['n3'] });
  });

  it('its older values stay gone after the writes that it missed have expired', async () => {
    await boot(3);
    await fill(ROOM_FOR_DELETES);
    await put(ENDED, 'ending', BOUND_MS);
    await pass(BOUND_MS);
    await untilPurged();
    await fill(undefined);
    await pass(30_000);
    expect(NAMES.flatMap(endedOn)).toEqual([]);
  });
});
