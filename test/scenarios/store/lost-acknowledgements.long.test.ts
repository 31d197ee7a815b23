import { describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { DATA_KEYS, decodeDataKey } from '../../../src/core/version/data-key.js';
import { damageLastFrame, lastFrameOf, loseStore } from '../../../src/sim/faults/data-loss.js';
import type { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { createNamespace } from '../../../src/sim/serial/serial-calls.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { LOG_FOLDER, SHARD_FOLDER } from '../../../src/store/format.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import { defined } from '../../support/defined.js';

const NAMES = ['n1', 'n2', 'n3'];
const MODES = ['lww', 'siblings', 'serial'] as const;
const NEW = 'new'.repeat(2_000);

function clusterOf(size: number): Promise<ChangingCluster> {
  return ChangingCluster.of(size, 1, (cluster) => {
    cluster.startOptions = { vnodes: 4 };
  });
}

async function addNamespace(cluster: ChangingCluster, mode: (typeof MODES)[number]): Promise<void> {
  const defaultLevel = mode === 'serial' ? 'serial' : 'quorum';
  await createNamespace(cluster, { name: mode, mode, defaultLevel });
  await cluster.scheduler.advance(1_000);
}

/** Writes a value to n1 and n2 alone, and kills n2 as soon as it is acknowledged. */
async function writeWithoutN3(
  cluster: ChangingCluster,
  key = 'key',
  namespace = 'default',
): Promise<void> {
  await cluster.lose('n3');
  await cluster.execute('n1', { kind: 'put', key, value: NEW, namespace, level: '' });
  cluster.kill('n2');
}

async function startAll(cluster: ChangingCluster, names: readonly string[]): Promise<void> {
  for (const name of names) await cluster.start(name);
  await cluster.scheduler.advance(10_000);
}

async function recovered(cluster: ChangingCluster): Promise<void> {
  await cluster.scheduler.advance(60_000);
  const { health, alerts } = await cluster.run(cluster.at('n2').node.admin.status());
  expect(alerts.filter(({ code }) => code === 'KV_RECOVERING')).toEqual([]);
  expect(health).toBe('HEALTHY');
}

async function read(
  cluster: ChangingCluster,
  key: string,
  namespace: string,
): Promise<string | undefined> {
  const { client } = cluster.client('reader');
  return (await cluster.run(client.get(key, { namespace }))).text();
}

describe('a node that lost its store', () => {
  /** Only n1 has the key. It reaches no other node, so n2 cannot recover. */
  async function recovering(): Promise<{ cluster: ChangingCluster; key: string }> {
    const cluster = await clusterOf(3);
    const key = 'key';
    await cluster.scheduler.advance(180_000);
    await writeWithoutN3(cluster, key);
    loseStore(cluster.machine('n2').disk);
    cluster.acceptingLoss.add('n2');
    cluster.isolate('n1');
    return { cluster, key };
  }

  function slowClient(cluster: ChangingCluster): KvClient {
    const { client, process } = cluster.client('slow');
    process.clock.jump(-120_000);
    return client;
  }

  it.each(['put', 'delete'] as const)('stores a %s, but does not vouch for it', async (kind) => {
    const { cluster, key } = await recovering();
    await startAll(cluster, ['n2', 'n3']);
    const ms = Math.floor(cluster.at('n3').process.wallMs()) - 120_000;
    const version = { ms, logical: 0, writerHi: 1, writerLo: 1 };
    const error = await cluster.failure(cluster.execute('n3', { kind, key, version }));
    expect(error).toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'unknown' });
    expect(error.message).toContain('1 confirmed');
    expect(error.replicas).toContainEqual(
      expect.objectContaining({ node: 'n2', state: 'recovering' }),
    );
    expect(cluster.keysOn('n2')).toContain(key);
    const { health, ranges } = await cluster.run(cluster.at('n3').node.admin.status());
    expect([health, ranges.noQuorum]).toEqual(['CRITICAL', ranges.total]);

    cluster.network.healAll();
    await recovered(cluster);
    await cluster.run(slowClient(cluster).put(key, 'slow'));
    expect(await cluster.get('n1', key, 'all')).toBe('slow');
  });

  it('serves level one alone, and counts towards level all', async () => {
    const { cluster, key } = await recovering();
    await startAll(cluster, ['n2', 'n3']);
    await cluster.lose('n3');
    await cluster.execute('n2', { kind: 'put', key, value: 'one', level: 'one' });
    expect(await cluster.get('n2', key, 'one')).toBe('one');
    cluster.network.healAll();
    await cluster.start('n3');
    await cluster.until(() => cluster.isSettled(3));
    const result = await cluster.execute('n1', { kind: 'put', key, value: 'all', level: 'all' });
    expect(cluster.at('n2').metrics.value('kv_node_recovering_ranges')).toBeGreaterThan(0);
    expect(result).toHaveProperty('acks.length', 3);
  });

  it('serves no quorum read while it still takes the other owners for down', async () => {
    const { cluster, key } = await recovering();
    await startAll(cluster, ['n2']);
    // After a cut, a node counts as up again only after its second heartbeat.
    cluster.startOptions = { ...cluster.startOptions, gossipIntervalMs: 10_000 };
    await cluster.start('n3');
    cluster.network.cut('n3', 'n2');
    await cluster.until(() => cluster.sees('n2', 'n3') === 'down');
    cluster.network.heal('n3', 'n2');
    expect(cluster.sees('n3', 'n2')).toBe('up');
    expect(cluster.sees('n2', 'n3')).toBe('down');
    expect((await cluster.failure(cluster.get('n3', key))).code).toBe('KV_READ_TIMEOUT');
  });

  it('keeps a write of which one copy survives, if two nodes lose their stores', async () => {
    const { cluster, key } = await recovering();
    loseStore(cluster.machine('n3').disk);
    cluster.acceptingLoss.add('n3');
    await startAll(cluster, ['n2', 'n3']);
    await cluster.failure(cluster.get('n3', key));
    await cluster.failure(cluster.put('n3', 'other', 'unconfirmed'));
    cluster.network.healAll();
    await recovered(cluster);
    await cluster.lose('n1');
    expect(await cluster.get('n3', key)).toBe(NEW);
  });

  it('does not stand in for a down owner when a range moves', async () => {
    const { cluster, key } = await recovering();
    await startAll(cluster, ['n2', 'n3']);
    const clusterId = cluster.at('n3').node.clusterId();
    cluster.machine('n4');
    cluster.isolate('n1');
    await cluster.start('n4', { kind: 'join', clusterId, seeds: [peerAddressOf('n3')] });
    await cluster.scheduler.advance(10_000);
    await cluster.change('n4', { action: 'commit' }, { commit: true, checks: 'skip' });
    await cluster.scheduler.advance(60_000);
    expect(cluster.view('n4').metadata.plan?.step).toBe('write-both');
    cluster.network.healAll();
    await cluster.planEnds();
    await cluster.lose('n1');
    expect(await cluster.get('n4', key)).toBe(NEW);
  });
});

describe('a node that drops the last frame of its log', () => {
  const inValue = (disk: MemoryDisk): void => {
    damageLastFrame(disk, 0.9);
  };
  const zeroed = (disk: MemoryDisk): void => {
    disk.logFiles(LOG_FOLDER).damage(lastFrameOf(disk), (frame) => frame.fill(0));
  };
  const DAMAGE: Readonly<Record<string, (disk: MemoryDisk) => void>> = {
    'a bit of its value': inValue,
    'a bit of its header': (disk) => {
      damageLastFrame(disk, 0);
    },
    'all its bytes': zeroed,
    'its last byte': (disk) => {
      const { name, position, length } = lastFrameOf(disk);
      disk.logFiles(LOG_FOLDER).apply({ kind: 'cut', name, bytes: position + length - 1 }, true);
    },
    'a bit and the index': (disk) => {
      inValue(disk);
      disk.loseFolder(SHARD_FOLDER);
    },
  };
  const CASES = [
    ...Object.keys(DAMAGE).map((damage) => ['lww', damage] as const),
    ['siblings', 'a bit of its value'],
    ['serial', 'a bit of its value'],
    ['serial', 'all its bytes'],
  ] as const;

  it.each(CASES)('does not deny a %s write after losing %s', async (namespace, damage) => {
    const cluster = await clusterOf(3);
    await addNamespace(cluster, namespace);
    await writeWithoutN3(cluster, 'key', namespace);
    await cluster.run(cluster.drain('n1'));
    DAMAGE[damage]!(cluster.machine('n2').disk);
    await startAll(cluster, ['n2', 'n3']);
    await cluster.failure(read(cluster, 'key', namespace));
    cluster.kill('n2');
    await startAll(cluster, ['n2']);
    await cluster.failure(read(cluster, 'key', namespace));

    await cluster.start('n1');
    await recovered(cluster);
    cluster.kill('n1');
    cluster.kill('n2');
    await startAll(cluster, ['n2']);
    expect(await read(cluster, 'key', namespace)).toBe(NEW);
  });

  it('warns, and serves the keys that were not in the frame', async () => {
    const cluster = await clusterOf(3);
    await writeWithoutN3(cluster);
    cluster.kill('n1');
    inValue(cluster.machine('n2').disk);
    await startAll(cluster, ['n2', 'n3']);
    const events = cluster.at('n2').node.events.after(0);
    expect(events.find(({ message }) => message.includes('last frame'))?.severity).toBe('warn');
    const { alerts } = await cluster.run(cluster.at('n3').node.admin.status());
    expect(alerts.find(({ code }) => code === 'KV_RECOVERING')?.message).toContain('last frame');
    expect(await cluster.get('n3', 'k1')).toBe('v k1');
    await cluster.put('n3', 'k2', 'written');
    await cluster.failure(cluster.put('n3', 'key', 'unconfirmed'));
    const scan = cluster.client('c1').client.scan()[Symbol.asyncIterator]();
    const readAll = async (): Promise<void> => {
      while ((await scan.next()).done !== true);
    };
    await cluster.failure(readAll());
  });

  it('serves the keys that have no other owner while a peer stays down', async () => {
    const cluster = await clusterOf(3);
    await createNamespace(cluster, { name: 'single', replication: { dc1: 1 } });
    await cluster.scheduler.advance(1_000);
    const key = cluster.keyWhere('n1', ([first]) => first === 'n2');
    await cluster.execute('n1', { kind: 'put', key, value: 'v', namespace: 'single', level: '' });
    await writeWithoutN3(cluster);
    zeroed(cluster.machine('n2').disk);
    await startAll(cluster, ['n2']);
    expect(await read(cluster, key, 'single')).toBe('v');
  });

  it('is refused by a peer that counted its vote, if the frame vanished whole', async () => {
    const cluster = await clusterOf(3);
    await addNamespace(cluster, 'serial');
    await writeWithoutN3(cluster, 'key', 'serial');
    const { disk } = cluster.machine('n2');
    const { name, position } = lastFrameOf(disk);
    disk.logFiles(LOG_FOLDER).apply({ kind: 'cut', name, bytes: position }, true);
    expect((await cluster.startRefused('n2')).code).toBe('KV_ROLLED_BACK');
  });

  it('recovers although another owner needs it to heal a corrupt record', async () => {
    const cluster = await clusterOf(3);
    await cluster.scheduler.advance(120_000);
    await writeWithoutN3(cluster, 'k1');
    zeroed(cluster.machine('n2').disk);
    const { disk } = cluster.machine('n1');
    const key = disk
      .keys(SHARD_FOLDER, DATA_KEYS)
      .find((one) => utf8Decode(decodeDataKey(one).key) === 'k2');
    disk.damage(SHARD_FOLDER, defined(key), (value) => value.fill(0, -4));
    await cluster.start('n2');
    await cluster.scheduler.advance(3_000);
    await cluster.failure(cluster.put('n2', 'k2', 'unconfirmed'));
    await cluster.start('n3');
    await cluster.scheduler.advance(120_000);
    expect(await cluster.get('n1', 'k1', 'all')).toBe(NEW);
  });

  it('is not taken for an old disk image by a peer that counted its vote', async () => {
    const cluster = await clusterOf(3);
    await addNamespace(cluster, 'serial');
    await writeWithoutN3(cluster, 'key', 'serial');
    inValue(cluster.machine('n2').disk);
    await startAll(cluster, ['n2', 'n3']);
    await recovered(cluster);
  });

  it.each([1, 3])(
    'needs no operator after a power cut tears the logs of all %i nodes',
    async (size) => {
      const cluster = await clusterOf(size);
      const names = NAMES.slice(0, size);
      for (const namespace of MODES) {
        await addNamespace(cluster, namespace);
        await cluster.execute('n1', { kind: 'put', key: 'key', value: 'v', namespace, level: '' });
      }
      for (const node of names) {
        cluster.kill(node);
        const { disk } = cluster.machine(node);
        const { name, position, length } = lastFrameOf(disk);
        const torn = { name, position: position + length, content: new Uint8Array(300) };
        disk.logFiles(LOG_FOLDER).apply({ kind: 'write', ...torn }, true);
      }
      await startAll(cluster, names);
      await cluster.scheduler.advance(20_000);
      for (const namespace of MODES) expect(await read(cluster, 'key', namespace)).toBe('v');
      for (const { metrics } of cluster.running())
        expect(metrics.value('kv_node_recovering_ranges')).toBe(0);
    },
  );

  it.each(['lww', 'serial'] as const)(
    'lets a plan remove an owner that died with it, in %s',
    async (namespace) => {
      const cluster = await clusterOf(4);
      await addNamespace(cluster, namespace);
      const key = cluster.keyWhere('n1', (owners) => !owners.includes('n4'));
      await cluster.execute('n1', { kind: 'put', key, value: NEW, namespace, level: '' });
      await cluster.scheduler.advance(1);
      cluster.kill('n2');
      await cluster.lose('n1');
      zeroed(cluster.machine('n2').disk);
      await startAll(cluster, ['n2']);
      await cluster.change('n4', { action: 'remove', node: 'n1' }, { commit: true });
      await cluster.planEnds();
      await recovered(cluster);
      expect(await read(cluster, key, namespace)).toBe(NEW);
    },
  );
});
