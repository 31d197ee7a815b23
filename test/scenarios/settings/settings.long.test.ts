import { describe, expect, it } from 'vitest';
import { DEFAULT_NAMESPACE } from '../../../src/core/metadata/namespaces.js';
import { ballotAt } from '../../../src/core/serial/paxos-rules.js';
import { DEFAULT_SETTINGS, settingOf } from '../../../src/core/settings.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER, WATERMARKS } from '../../../src/store/api/format.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';

type Values = Record<string, string>;

const MIB = 2 ** 20;
const SHORT = { 'tombstone-grace': '1m', 'hint-window': '40s' };
const LONG = { 'tombstone-grace': 'default', 'hint-window': 'default' };
const REFUSED = { code: 'KV_SETTING_REFUSED' };

let cluster: ChangingCluster;

async function boot(size: number, repairCycleMs = 86_400_000): Promise<void> {
  cluster = await ChangingCluster.of(size, 1, (one) => {
    one.startOptions = { vnodes: 4, repairCycleMs };
  });
}

const call = (name: string, values: Values, dryRun = false) =>
  cluster.at(name).node.admin.settings.call({ values, dryRun }, 5_000);
const set = (values: Values, dryRun = false) => cluster.run(call('n1', values, dryRun));
const settingsOn = (name: string) => cluster.view(name).metadata.settings;
const now = () => ballotAt(Math.floor(cluster.machine('n1').clock.wallMs()));
const holders = (key: string) =>
  cluster.machines().flatMap(({ name }) => (cluster.keysOn(name).includes(key) ? name : []));

async function hintsOn(name: string): Promise<number> {
  await cluster.scheduler.advance(3_000);
  return cluster.at(name).node.hints.count;
}

async function expectRefused(values: Values, code = REFUSED.code): Promise<void> {
  const before = settingsOn('n1');
  for (const dryRun of [true, false])
    await expect(set(values, dryRun)).rejects.toMatchObject({ code });
  expect(settingsOn('n1')).toEqual(before);
}

describe('a change of the settings', () => {
  it('reaches a node that was down, survives restarts, and can be reset', async () => {
    await boot(3);
    await cluster.lose('n3');
    expect((await set({ 'latency-target': '25ms' })).behind).toEqual(['n3']);
    for (const name of ['n1', 'n2']) cluster.kill(name);
    for (const name of ['n1', 'n2', 'n3']) cluster.launch(name);
    await cluster.until(() => cluster.isSettled(3));
    expect(settingOf(settingsOn('n3'), 'latency-target')).toBe(25);
    await set({ 'latency-target': 'default' });
    expect(settingOf(settingsOn('n3'), 'latency-target')).toBe(10);
  });

  it('writes nothing if it changes nothing', async () => {
    await boot(3);
    const epoch = cluster.epoch('n1');
    await set(SHORT, true);
    await set({ ...LONG, 'latency-target': '10ms', 'hint-space': 'auto' });
    expect(cluster.epoch('n1')).toBe(epoch);
  });

  it('merges with a concurrent one, unless the two are unsafe together', async () => {
    await boot(3);
    const ends = await cluster.run(
      Promise.allSettled([
        call('n1', { 'tombstone-grace': '1d' }),
        call('n2', { 'hint-window': '2d' }),
        call('n3', { 'value-limit': '2MiB' }),
      ]),
    );
    expect(ends.filter(({ status }) => status === 'rejected')).toMatchObject([{ reason: REFUSED }]);
    expect(settingsOn('n1').valueBytesMax).toBe(2 * MIB);
    expect(settingsOn('n1').hintWindowMs).toBeLessThan(settingsOn('n1').graceMs);
  });

  it('is refused if it is invalid or conflicts with another setting or a feed', async () => {
    await boot(3);
    for (const text of ['', '10', '0s', '-1s', '1MiB', '31d', 'auto'])
      await expectRefused({ 'hint-window': text }, 'KV_USAGE');
    await expectRefused({ constructor: '1s' }, 'KV_USAGE');
    await expectRefused({ 'tombstone-grace': '3h' });
    await expectRefused({ 'hint-space': '1GiB', 'hint-peer-space': '2GiB' });
    const kept = { name: 'default', defaultTtlMs: undefined, defaultLevel: undefined };
    await cluster.run(
      cluster
        .at('n1')
        .node.admin.namespaces.change({ action: 'alter', changesMs: 86_400_000, ...kept }, 5_000),
    );
    await expectRefused(SHORT);
    await set({ 'tombstone-grace': '1d' });
  });
});

it('hints, moves, repairs and restores carry values above a lowered limit', async () => {
  await boot(3, 20_000);
  const value = 'x'.repeat(2 * MIB);
  const tooLarge = { code: 'KV_VALUE_TOO_LARGE' };
  await expect(cluster.put('n2', 'hinted', value)).rejects.toMatchObject(tooLarge);
  await set({ 'value-limit': '2MiB', 'hint-peer-space': '3MiB' });
  await cluster.lose('n3');
  for (const key of ['hinted', 'repaired']) await cluster.put('n2', key, value);
  expect(await hintsOn('n2')).toBe(1);
  await set({ 'value-limit': '1KiB' });
  await expect(cluster.put('n2', 'k', 'x'.repeat(1025))).rejects.toMatchObject(tooLarge);
  await cluster.start('n3');
  await cluster.until(() => holders('hinted').length + holders('repaired').length === 6);
  const { node } = cluster.at('n1');
  const records = [{ key: utf8Encode('restored'), value: utf8Encode(value), sibling: 0 }];
  await cluster.run(
    node.restore.load(
      { clusterId: node.clusterId(), namespaceId: 1, version: now(), records },
      5_000,
    ),
  );
  await cluster.join('n4');
  await cluster.change('n1', { action: 'leave', node: 'n3' });
  await cluster.change('n1', { action: 'commit' });
  await cluster.planEnds();
  for (const key of ['hinted', 'repaired', 'restored'])
    expect((await cluster.heldBy('n4', key))?.length).toBe(value.length);
});

describe('the hint window', () => {
  it('is not shortened while a hint holds the only copy of a write', async () => {
    await boot(4);
    const key = cluster.keyWhere('n1', (replicas) => !replicas.includes('n1'));
    for (const name of ['n2', 'n3', 'n4']) await cluster.lose(name);
    await cluster.execute('n1', { kind: 'put', key, value: 'only', level: 'any' });
    await cluster.run(cluster.at('n1').node.admin.hints('pause', ''));
    await cluster.scheduler.advance(10_000);
    for (const name of ['n2', 'n3', 'n4']) await cluster.start(name);
    await cluster.until(() => cluster.isSettled(4));
    await expectRefused({ 'hint-window': '10s' });
    await cluster.run(cluster.at('n1').node.admin.hints('resume', ''));
    expect(await hintsOn('n1')).toBe(0);
    await set({ 'hint-window': '10s' });
    expect(await cluster.get('n1', key)).toBe('only');
  });

  it('applies to the hints that are already stored', async () => {
    await boot(3);
    await set({ 'hint-window': '10s' });
    await cluster.lose('n3');
    await cluster.put('n2', 'expires', 'v');
    await cluster.scheduler.advance(12_000);
    await cluster.put('n2', 'stays', 'v');
    await set({ 'hint-window': '1h' });
    await cluster.scheduler.advance(20_000);
    expect(await hintsOn('n2')).toBe(1);
  });
});

describe('the tombstone grace', () => {
  it('is shortened only with all nodes up, and after the hint window', async () => {
    await boot(3);
    await cluster.lose('n3');
    await expectRefused({ 'tombstone-grace': '1d' });
    await expectRefused({ 'hint-window': '1h' });
    await cluster.start('n3');
    await cluster.until(() => cluster.isSettled(3));
    await cluster.scheduler.advance(1_000);
    const seen: number[][] = [];
    cluster.at('n3').node.metadata.subscribe(({ metadata: { settings } }) => {
      seen.push([settings.hintWindowMs, settings.graceMs]);
    });
    await set(SHORT);
    expect(seen.slice(-2)).toEqual([
      [40_000, DEFAULT_SETTINGS.graceMs],
      [40_000, 60_000],
    ]);
  });

  it.each([0, 70_000])('purges in the first repair %i ms after it is shortened', async (waitMs) => {
    await boot(3);
    const { admin } = cluster.at('n1').node;
    const repair = async () => {
      const [begun] = (await cluster.run(admin.repair({ action: 'start', scope: {} }))).jobs;
      for (;;) {
        await cluster.scheduler.advance(1_000);
        const { jobs } = await cluster.run(admin.repair({ action: 'jobs', job: begun?.id }));
        if (jobs.every(({ state }) => state === 'done')) return jobs[0]?.dropped;
      }
    };
    const heldBy = async () =>
      (await cluster.run(admin.upkeep.tombstones())).namespaces[0]?.ranges[0]?.heldBy;
    for (const key of ['a', 'b'])
      await cluster.execute('n1', { kind: 'delete', key, level: 'all' });
    await cluster.scheduler.advance(80_000);
    expect(await repair()).toBe(0);
    expect(await heldBy()).toBe('grace');
    await set(SHORT);
    await cluster.scheduler.advance(waitMs);
    expect(await heldBy()).toBe('not-repaired');
    await cluster.execute('n1', { kind: 'delete', key: 'young', level: 'all' });
    expect(await repair()).toBe(6);
    expect([...holders('a'), ...holders('b')]).toEqual([]);
    expect(holders('young')).toHaveLength(3);
    expect(await heldBy()).toBe('grace');
  });

  it('is not raised while all owners of a range may be purging out of reach', async () => {
    await boot(3);
    const namespace = { ...DEFAULT_NAMESPACE, name: 'single', replication: { dc1: 1 } };
    const { id: _, ...spec } = namespace;
    await cluster.run(
      cluster.at('n1').node.admin.namespaces.change({ action: 'create', namespace: spec }, 5_000),
    );
    await cluster.lose('n3');
    await expectRefused({ 'tombstone-grace': '20d' });
  });

  it('lets no old hint, write or restore revive a purged key once it is raised', async () => {
    await boot(4, 20_000);
    await set(SHORT);
    const key = cluster.keyWhere('n1', (replicas) => !replicas.includes('n4'));
    const version = now();
    await cluster.lose('n3');
    await cluster.put('n4', key, 'hinted');
    expect(await hintsOn('n4')).toBe(1);
    cluster.kill('n4');
    await cluster.start('n3');
    await cluster.execute('n1', { kind: 'delete', key });
    await cluster.scheduler.advance(130_000);
    expect(holders(key)).toEqual([]);
    await set(LONG);
    // Like a new owner, n3 has no purge watermark to protect it.
    await cluster.lose('n3');
    const { disk } = cluster.machine('n3');
    for (const one of disk.keys(SHARD_FOLDER, WATERMARKS))
      disk.damage(SHARD_FOLDER, one, () => undefined);
    await cluster.start('n3');
    await cluster.start('n4');
    await cluster.scheduler.advance(5_000);
    expect(holders(key)).toEqual([]);
    await cluster.failure(cluster.execute('n3', { kind: 'put', key, version, level: 'all' }));
    const { node } = cluster.at('n1');
    const records = [{ key: utf8Encode(key), value: utf8Encode('v'), sibling: 0 }];
    await cluster.failure(
      node.restore.load({ clusterId: node.clusterId(), namespaceId: 1, version, records }, 5_000),
    );
    expect(holders(key)).toEqual([]);
    await cluster.execute('n1', { kind: 'delete', key });
    await cluster.scheduler.advance(130_000);
    expect(holders(key)).toHaveLength(3);
  });
});
