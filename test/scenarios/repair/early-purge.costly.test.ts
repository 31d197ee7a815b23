import { describe, expect, it } from 'vitest';
import type { NamespaceSpec } from '../../../src/core/metadata/cluster-metadata.js';
import type { OptionEdits } from '../../../src/core/metadata/namespace-options.js';
import { newOptions } from '../../../src/core/metadata/namespaces.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import { ballotAt } from '../../../src/core/serial/paxos-rules.js';
import { decodeStateKey, STATE_KEYS, STATE_KIND } from '../../../src/core/serial/state-format.js';
import { DEFAULT_SETTINGS, NEW_CLUSTER_SETTINGS } from '../../../src/core/settings.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { encodeRecord } from '../../../src/core/version/record-codec.js';
import { formatVersion, type Version } from '../../../src/core/version/version.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER, TOMBSTONE_ENTRIES, WATERMARKS } from '../../../src/store/api/format.js';
import { stampValue, tombstoneKey } from '../../../src/store/indexes/index-keys.js';
import { withLittleUpkeep, type NodeOperation } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster, KEYS } from '../../support/cluster/changing-cluster.js';

const WINDOW_MS = 20_000;
const TTL_MS = 1_000;
/** The promise, from a value's expiry to its purge. */
const BOUND_MS = 2 * WINDOW_MS + 60_000;
const REFUSED = { code: 'KV_SETTING_REFUSED' };

let cluster: ChangingCluster;

/** No regular repair runs in these tests, and no operator asks for one. */
async function boot(size: number, settings = NEW_CLUSTER_SETTINGS): Promise<void> {
  cluster = await ChangingCluster.of(size, 1, (one) => {
    withLittleUpkeep(one);
    one.settings = { ...settings, hintWindowMs: WINDOW_MS };
  });
}

const admin = () => cluster.at('n1').node.admin;
const run = (operation: NodeOperation) => cluster.execute('n1', operation);
const putExpiring = (key: string, namespace = 'default') =>
  run({ kind: 'put', key, namespace, value: 'ending', ttlMs: TTL_MS, level: '' });
const holders = (key: string) =>
  cluster.machines().flatMap(({ name }) => (cluster.keysOn(name).includes(key) ? name : []));
const pass = (ms: number) => cluster.scheduler.advance(ms);
const versionAgo = (ms: number) => ballotAt(Math.floor(cluster.machine('n1').clock.wallMs()) - ms);
const set = (values: Record<string, string>) =>
  cluster.run(admin().settings.call({ values, dryRun: false }, 5_000));
const alter = (name: string, edits: OptionEdits) =>
  cluster.run(admin().namespaces.change({ action: 'alter', name, ...edits }, 5_000));

async function create(name: string, mode: NamespaceSpec['mode'], edits: OptionEdits = {}) {
  const namespace = { name, mode, replication: undefined, ...newOptions(mode, edits) };
  await cluster.run(admin().namespaces.change({ action: 'create', namespace }, 5_000));
}

async function untilPurged(key: string, limitMs = BOUND_MS): Promise<void> {
  for (let leftMs = limitMs; leftMs > 0 && holders(key).length > 0; leftMs -= 1_000)
    await pass(1_000);
  expect(holders(key)).toEqual([]);
}

function idOf(name: string): number {
  const namespace = cluster.view('n1').metadata.namespaces.find((one) => one.name === name);
  assert(namespace !== undefined, 'the namespace exists');
  return namespace.id;
}

/** Returns the calls of a restore whose version is the present time. */
function newRestore() {
  const { node } = cluster.at('n1');
  const version = versionAgo(0);
  const restore = { backup: '20260101-000000-abcd', version: formatVersion(version), workers: 1 };
  const step = (name: 'begin' | 'finish' | 'abandon', namespaces = ['default']) => {
    const change = { step: name, namespaceIds: namespaces.map(idOf), worker: 1, epoch: 0 };
    return cluster.run(node.restore.change({ ...change, ...restore }, 5_000));
  };
  const load = (namespace: string, keys: readonly string[]) => {
    const value = utf8Encode('v');
    const records = keys.map((key) => ({ key: utf8Encode(key), value, sibling: 0 }));
    const batch = { clusterId: node.clusterId(), namespaceId: idOf(namespace), version, records };
    return cluster.run(node.restore.load(batch, 5_000));
  };
  return { step, load };
}

const headsOn = (name: string) => stateOn(name, 'head');

function stateOn(name: string, kind: keyof typeof STATE_KIND): number {
  const keys = cluster.machine(name).disk.keys(SHARD_FOLDER, STATE_KEYS);
  return keys.filter((key) => decodeStateKey(key)?.kind === STATE_KIND[kind]).length;
}

describe('an expired value', () => {
  it('leaves nothing after a hint window, while deletes and siblings keep the grace', async () => {
    await boot(3);
    await create('serial', 'serial');
    await create('siblings', 'siblings');
    await run({ kind: 'delete', key: 'deleted' });
    for (const name of ['default', 'serial', 'siblings']) await putExpiring(name, name);
    await pass(TTL_MS + WINDOW_MS);
    expect(holders('default')).toHaveLength(3);
    await pass(BOUND_MS - WINDOW_MS);
    expect([...holders('default'), ...holders('serial')]).toEqual([]);
    expect(['n1', 'n2', 'n3'].map(headsOn)).toEqual([0, 0, 0]);
    for (const key of ['deleted', 'siblings', ...KEYS]) expect(holders(key)).toHaveLength(3);
    expect(await run({ kind: 'get', key: 'deleted' })).toHaveProperty('version.ms');
    expect(cluster.machine('n1').disk.keys(SHARD_FOLDER, TOMBSTONE_ENTRIES)).toHaveLength(2);
  });

  it('keeps its version for the grace in a namespace with a feed, however short', async () => {
    await boot(3);
    await create('fed', 'lww', { changesMs: 60_000, graceMs: 300_000 });
    const { version } = await putExpiring('fed', 'fed');
    await pass(290_000);
    // Both a feed's late consumer and a mirror's loop guard make this read.
    const read = await run({ kind: 'get', key: 'fed', namespace: 'fed' });
    expect(read).toMatchObject({ found: false, version });
    await untilPurged('fed');
  });

  it('waits for an owner that missed it, whose older value then stays gone', async () => {
    await boot(3);
    await cluster.lose('n3');
    await putExpiring('k1');
    await pass(BOUND_MS);
    expect(holders('k1')).toHaveLength(3);
    await cluster.start('n3');
    await untilPurged('k1');
    expect(await cluster.get('n3', 'k1', 'all')).toBeUndefined();
  });

  it('is purged on time beside a steady trickle of hints', async () => {
    await boot(3);
    const { nodeId } = cluster.at('n3').node;
    await putExpiring('ended');
    for (let i = 0; i < BOUND_MS / 1_000; i++) {
      // Only n3 gets each write, so the hashes differ too.
      const dataKey = {
        namespace: 1,
        key: utf8Encode(`t${i}`),
        token: tokenOf(utf8Encode(`t${i}`)),
      };
      const content = { version: versionAgo(0), tombstone: false, value: utf8Encode('v') };
      const record = encodeRecord(encodeDataKey(dataKey), content);
      cluster.at('n1').node.hints.keep({ targets: [nodeId], record, ...dataKey });
      await pass(1_000);
    }
    expect(holders('ended')).toEqual([]);
  });

  it('is purged without a read of the kept deletes, which a new owner still gets', async () => {
    await boot(3);
    const deleted = Array.from({ length: 300 }, (_, i) => `d${i}`);
    for (const key of deleted) await run({ kind: 'delete', key });
    const entriesRead = () => cluster.at('n1').metrics.value('kv_node_repair_read_entries_total');
    await putExpiring('first');
    await untilPurged('first');
    const before = entriesRead();
    for (const key of KEYS) await putExpiring(key);
    await pass(BOUND_MS);
    expect(cluster.keysOn('n1')).toEqual(deleted.toSorted());
    expect(entriesRead() - before).toBeGreaterThanOrEqual(KEYS.length);
    // Each repair would read them twice.
    expect(entriesRead() - before).toBeLessThan(2 * deleted.length);
    await cluster.join('n4');
    await cluster.change('n1', { action: 'leave', node: 'n3' });
    await cluster.change('n1', { action: 'commit' });
    await cluster.planEnds();
    expect(cluster.keysOn('n4')).toEqual(deleted.toSorted());
  });

  it('is read once by each repair that it waits for', async () => {
    await boot(3);
    const entriesRead = () => cluster.at('n1').metrics.value('kv_node_repair_read_entries_total');
    await putExpiring('first');
    await untilPurged('first');
    const before = entriesRead();
    const keys = 200;
    for (let i = 0; i < keys; i++) {
      await putExpiring(`e${i}`);
      await pass(500);
    }
    await untilPurged(`e${keys - 1}`);
    // A tombstone waits for about four steps of half a window.
    expect((entriesRead() - before) / keys).toBeLessThan(5);
  });

  it('is not undone by an old hint or write on an owner without a watermark', async () => {
    await boot(4);
    const key = cluster.keyWhere('n1', (replicas) => !replicas.includes('n4'));
    await set({ 'hint-window': '50s' });
    await pass(100_000);
    // The hint is younger than the window when it is replayed, but its version is not.
    const version = versionAgo(65_000);
    await cluster.lose('n3');
    await cluster.run(cluster.at('n4').node.admin.hints('pause', 'n3'));
    await cluster.execute('n4', { kind: 'put', key: `{${key}}old`, version: versionAgo(60_000) });
    await pass(15_000);
    const { disk } = cluster.machine('n3');
    for (const one of disk.keys(SHARD_FOLDER, WATERMARKS))
      disk.damage(SHARD_FOLDER, one, () => undefined);
    await cluster.start('n3');
    await cluster.run(cluster.at('n4').node.admin.hints('resume', 'n3'));
    await pass(5_000);
    const { metrics } = cluster.at('n4');
    expect(metrics.value('kv_node_hints_expired_total')).toBe(1);
    const late = cluster.execute('n3', { kind: 'put', key: 'late', version, level: 'one' });
    await expect(late).rejects.toMatchObject({ code: 'KV_SUPERSEDED' });
  });
});

it('a write that would exist only as a hint needs a version that outlasts the hint', async () => {
  await boot(4);
  const key = cluster.keyWhere('n1', (replicas) => !replicas.includes('n1'));
  for (const name of ['n2', 'n3', 'n4']) await cluster.lose(name);
  const put = (ageMs: number) =>
    run({ kind: 'put', key, version: versionAgo(ageMs), level: 'any' });
  await expect(put(30_000)).rejects.toMatchObject({ code: 'KV_SUPERSEDED' });
  await expect(put(10_000)).resolves.toMatchObject({ kind: 'written' });
});

it('no change keeps tombstones for longer while all owners of a range may be out of reach', async () => {
  await boot(3);
  const spec = { name: 'single', mode: 'lww', replication: { dc1: 1 } } as const;
  const namespace = { ...spec, ...newOptions('lww', {}) };
  await cluster.lose('n3');
  await set({ 'hint-window': '1m' });
  await cluster.start('n3');
  await cluster.run(admin().namespaces.change({ action: 'create', namespace }, 5_000));
  await set({ 'hint-window': '2m' });
  await cluster.lose('n3');
  for (const dryRun of [true, false]) {
    const call = { values: { 'hint-window': '3m' }, dryRun };
    await expect(cluster.run(admin().settings.call(call, 5_000))).rejects.toMatchObject(REFUSED);
  }
  await expect(alter('single', { changesMs: 60_000 })).rejects.toMatchObject(REFUSED);
  await alter('default', { changesMs: 60_000 });
});

describe('turning early-purge on loses no hint of an old version', () => {
  const turnOn = () => set({ 'early-purge': 'on' });

  async function holdHint(): Promise<void> {
    await boot(3, { ...NEW_CLUSTER_SETTINGS, chosen: { 'early-purge': 'off' } });
    await cluster.run(admin().hints('pause', 'n3'));
    const key = utf8Encode('hinted');
    const dataKey = { namespace: 1, key, token: tokenOf(key) };
    const content = { version: versionAgo(3_600_000), tombstone: false, value: utf8Encode('v') };
    const record = encodeRecord(encodeDataKey(dataKey), content);
    cluster
      .at('n1')
      .node.hints.keep({ targets: [cluster.at('n3').node.nodeId], record, ...dataKey });
    await pass(100);
  }

  async function expectDelivered(): Promise<void> {
    await cluster.run(admin().hints('resume', 'n3'));
    await pass(3_000);
    expect(holders('hinted')).toContain('n3');
  }

  it('that is stuck', async () => {
    await holdHint();
    await pass(WINDOW_MS * 0.6);
    await expect(turnOn()).rejects.toMatchObject({ ...REFUSED, hints: ['kv hints list'] });
    await expectDelivered();
    await turnOn();
  });

  it('that has just been stored', async () => {
    await holdHint();
    await turnOn();
    await expectDelivered();
  });
});

it('a lone machine decides serial writes after an outage that outlasts the hint window', async () => {
  cluster = await ChangingCluster.of(3, 1, (one) => {
    withLittleUpkeep(one);
    one.settings = { ...NEW_CLUSTER_SETTINGS, hintWindowMs: WINDOW_MS };
    one.locationOf = (name) => ({ host: name === 'n3' ? 'b' : 'a', rack: 'rack1', dc: 'dc1' });
  });
  await create('serial', 'serial');
  for (const name of ['n1', 'n2', 'n3']) cluster.kill(name);
  await pass(3_600_000);
  for (const name of ['n1', 'n2']) cluster.launch(name);
  await pass(15_000);
  const about = { key: 'k', namespace: 'serial', level: '' };
  const { version } = await run({ kind: 'put', value: 'alone', ...about });
  expect(version?.ms).toBeLessThan(versionAgo(3_000_000).ms);
  await cluster.start('n3');
  await pass(5_000);
  await putExpiring('later', 'serial');
  await untilPurged('later', 2 * BOUND_MS);
  expect(await run({ kind: 'get', ...about })).toMatchObject({ found: true });
});

it('a request id outlasts the purge of its key and its head, also on new owners', async () => {
  await boot(3);
  await create('serial', 'serial');
  const key = utf8Encode('counter');
  const writes = [{ kind: 'add', key, amount: 1n, ttlMs: TTL_MS }] as const;
  const about = { namespace: 'serial', level: '', trace: false, version: undefined };
  const request = { kind: 'transact', key, id: 'once', conditions: [], writes, ...about } as const;
  const add = () =>
    cluster.run(new Promise((resolve) => cluster.at('n1').node.execute(request, 2_000, resolve)));
  expect(await add()).toMatchObject({ repeated: false });
  await pass(BOUND_MS);
  expect([holders('counter'), headsOn('n1')]).toEqual([[], 0]);
  for (const name of ['n4', 'n5']) await cluster.join(name);
  for (const node of ['n2', 'n3']) await cluster.change('n1', { action: 'leave', node });
  await cluster.change('n1', { action: 'commit' });
  await cluster.planEnds();
  expect(await add()).toMatchObject({ repeated: true });
  // One is the key's, and the other makes the id hold in the whole namespace.
  for (const name of ['n4', 'n5']) expect(stateOn(name, 'receipt')).toBe(2);
});

it('a cancelled restore holds the purge back, so that it can be resumed', async () => {
  await boot(3);
  const { step, load } = newRestore();
  await step('begin');
  await step('abandon');
  await putExpiring('ended');
  await pass(BOUND_MS);
  await step('begin');
  await load('default', ['ended', 'restored']);
  expect(await cluster.get('n1', 'restored')).toBe('v');
  expect(await cluster.get('n1', 'ended')).toBeUndefined();
  await step('abandon');
  await alter('default', { graceMs: 60_000 });
  await untilPurged('ended');
  await alter('default', { graceMs: 'default' });
  await expect(step('begin')).rejects.toMatchObject({ code: 'KV_RESTORE_REFUSED' });
});

describe('an unfinished restore that is older than the hint window', () => {
  it('fills a namespace that was dropped and created again, and then holds no other', async () => {
    await boot(3);
    await create('b', 'lww');
    const { step, load } = newRestore();
    await step('begin', ['default', 'b']);
    await cluster.run(admin().namespaces.change({ action: 'drop', name: 'b' }, 5_000));
    for (const name of ['b', 'other']) {
      await create(name, 'lww');
      await putExpiring(name, name);
    }
    await pass(BOUND_MS);
    await step('begin', ['default', 'b']);
    await load('b', ['restored']);
    expect(holders('restored')).toHaveLength(3);
    await step('finish', ['default', 'b']);
    for (const key of ['b', 'other']) await untilPurged(key);
  });

  it('reaches a replica that was down through its hints', async () => {
    await boot(3);
    const { step, load } = newRestore();
    await step('begin');
    await pass(BOUND_MS);
    await cluster.lose('n3');
    await load('default', ['one', 'two']);
    await cluster.start('n3');
    await pass(5_000);
    const { metrics } = cluster.at('n1');
    expect(metrics.value('kv_node_hints_expired_total')).toBe(0);
    for (const key of ['one', 'two']) expect(holders(key)).toHaveLength(3);
  });

  it('refuses a further namespace whose purge may have passed it', async () => {
    await boot(3);
    await create('b', 'lww');
    const { step } = newRestore();
    await step('begin');
    await pass(BOUND_MS);
    const refused = { code: 'KV_RESTORE_REFUSED' };
    await expect(step('begin', ['default', 'b'])).rejects.toMatchObject(refused);
    await step('begin');
  });
});

it('a repair purges an expired value that an earlier release has indexed among the deletes', async () => {
  await boot(3, { ...NEW_CLUSTER_SETTINGS, earlyPurgeSinceMs: Number.MAX_SAFE_INTEGER });
  const { version } = await putExpiring('before');
  await pass(WINDOW_MS);
  assert(version !== undefined, 'a write has a version');
  const key = utf8Encode('before');
  const dataKey = encodeDataKey({ namespace: 1, key, token: tokenOf(key) });
  for (const { disk } of cluster.machines()) {
    expect(disk.keys(SHARD_FOLDER, TOMBSTONE_ENTRIES)).toEqual([tombstoneKey(dataKey, 'expired')]);
    disk.damage(SHARD_FOLDER, tombstoneKey(dataKey, 'expired'), () => undefined);
    disk.damage(SHARD_FOLDER, tombstoneKey(dataKey), () => stampValue(version));
  }
  await pass(BOUND_MS);
  await cluster.run(admin().repair({ action: 'start', scope: {} }));
  await untilPurged('before');
});

describe('with early-purge off', () => {
  const OFF = { 'early-purge': 'off' };
  const ON = { 'early-purge': 'on' };
  const SUPERSEDED = { code: 'KV_SUPERSEDED' };
  const putAt = (version: Version, key = 'old', level = 'one') =>
    run({ kind: 'put', key, version, level });

  it('an expired value keeps the grace, until it is turned on again', async () => {
    await boot(3);
    await set(OFF);
    await putExpiring('kept');
    await pass(60_000 + BOUND_MS);
    await cluster.run(admin().repair({ action: 'start', scope: {} }));
    await pass(10_000);
    expect(holders('kept')).toHaveLength(3);
    await set(ON);
    await untilPurged('kept', 60_000 + BOUND_MS);
    await set({ ...OFF, 'tombstone-grace': '3m' });
    await putExpiring('later');
    await pass(200_000);
    expect(holders('later')).toHaveLength(3);
    await cluster.run(admin().repair({ action: 'start', scope: {} }));
    await untilPurged('later');
  });

  it('old versions are admitted, except those that an earlier purge may have passed', async () => {
    await boot(3);
    const before = versionAgo(0);
    await putExpiring('ended');
    await untilPurged('ended');
    await run({ kind: 'delete', key: 'deleted' });
    await set(OFF);
    await pass(60_000);
    const after = versionAgo(0);
    await pass(2 * BOUND_MS);
    await expect(putAt(before, 'ended')).rejects.toMatchObject(SUPERSEDED);
    await expect(putAt(after)).resolves.toMatchObject({ kind: 'written' });
    expect(holders('deleted')).toHaveLength(3);
  });

  it('a hint is still dropped if an earlier purge may have passed its version', async () => {
    await boot(3);
    await set({ 'hint-window': '50s' });
    await pass(100_000);
    await cluster.lose('n3');
    await putAt(versionAgo(65_000));
    await pass(10_000);
    await set(OFF);
    await cluster.start('n3');
    await pass(5_000);
    expect(cluster.at('n1').metrics.value('kv_node_hints_expired_total')).toBe(1);
  });

  it('a cluster from before the early purge admits old versions, also as hints', async () => {
    await boot(4, DEFAULT_SETTINGS);
    await expect(putAt(versionAgo(86_400_000))).resolves.toMatchObject({ kind: 'written' });
    const key = cluster.keyWhere('n1', (replicas) => !replicas.includes('n1'));
    for (const name of ['n2', 'n3', 'n4']) await cluster.lose(name);
    const hinted = putAt(versionAgo(86_400_000), `{${key}}hinted`, 'any');
    await expect(hinted).resolves.toMatchObject({ kind: 'written' });
  });

  it("a namespace's shorter grace waits, and the settings say so", async () => {
    await boot(3);
    await create('queue', 'lww', { graceMs: 60_000 });
    expect((await set(OFF)).notes).toContainEqual(expect.stringContaining('queue'));
    await run({ kind: 'delete', key: 'job', namespace: 'queue' });
    await pass(2 * BOUND_MS);
    expect(holders('job')).toHaveLength(3);
    expect((await set(ON)).notes).not.toContainEqual(expect.stringContaining('queue'));
    await untilPurged('job', 60_000 + BOUND_MS);
  });

  it('a change has the checks of a change of the grace', async () => {
    await boot(3);
    await cluster.lose('n3');
    await set(OFF);
    await expect(set(ON)).rejects.toThrow('n3 did not confirm');
    await cluster.start('n3');
    const spec = { name: 'single', mode: 'lww', replication: { dc1: 1 } } as const;
    const namespace = { ...spec, ...newOptions('lww', {}) };
    await cluster.run(admin().namespaces.change({ action: 'create', namespace }, 5_000));
    await set(ON);
    await cluster.lose('n3');
    await expect(set(OFF)).rejects.toThrow('could go on purging');
  });
});

describe("a namespace's own grace", () => {
  it('purges its deletes and siblings, and no others', async () => {
    await boot(3);
    await create('queue', 'lww', { graceMs: 60_000 });
    await create('carts', 'siblings', { graceMs: 60_000 });
    for (const namespace of ['default', 'queue'])
      await run({ kind: 'delete', key: namespace, namespace });
    await putExpiring('carts', 'carts');
    await pass(60_000);
    for (const key of ['queue', 'carts']) expect(holders(key)).toHaveLength(3);
    for (const key of ['queue', 'carts']) await untilPurged(key, 2 * WINDOW_MS);
    expect(holders('default')).toHaveLength(3);
  });

  it("has the checks of the cluster's", async () => {
    await boot(3);
    await set({ 'hint-window': '2m' });
    await expect(create('short', 'lww', { graceMs: 120_000 })).rejects.toMatchObject(REFUSED);
    const tooLong = alter('default', { graceMs: 400 * 86_400_000 });
    await expect(tooLong).rejects.toMatchObject({ code: 'KV_USAGE' });
    await alter('default', { graceMs: 600_000, changesMs: 300_000 });
    await expect(set({ 'hint-window': '10m' })).rejects.toThrow('the tombstone-grace of default');
    await expect(alter('default', { graceMs: 200_000 })).rejects.toThrow('shorten the feed first');
    await set({ 'tombstone-grace': '3m' });
    await expect(alter('default', { graceMs: 'default' })).rejects.toThrow(
      'shorten the feed first',
    );
    await cluster.lose('n3');
    await expect(alter('default', { graceMs: 400_000 })).rejects.toThrow('n3 did not confirm');
    await alter('default', { graceMs: 900_000 });
  });
});
