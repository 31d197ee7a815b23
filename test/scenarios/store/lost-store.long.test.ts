import { describe, expect, it } from 'vitest';
import { DATA_KEYS, decodeDataKey } from '../../../src/core/version/data-key.js';
import { lastFrameOf, loseStore } from '../../../src/sim/faults/data-loss.js';
import type { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { LOG_FOLDER, SHARD_FOLDER } from '../../../src/store/format.js';
import { LOSS_KEY } from '../../../src/store/system-keys.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { diskRecords } from '../../support/cluster/disk-records.js';
import { loseSegment } from '../../support/store/lost-segment.js';

async function filled(seed: number, size = 3): Promise<BootedCluster> {
  const cluster = await BootedCluster.of(size, seed);
  for (let i = 0; i < 40; i++)
    await cluster.execute('n1', { kind: 'put', key: `k${i}`, value: `v${i}`, level: 'all' });
  const { client } = cluster.client('c1');
  await cluster.run(client.delete(utf8Encode('k7'), { level: 'all' }));
  // Let the nodes gossip their sequence numbers.
  await cluster.scheduler.advance(10_000);
  return cluster;
}

/** Cuts the newest frames off the log of a killed node. The index has not synced them either. */
function loseTail(disk: MemoryDisk): void {
  for (let i = 0; i < 5; i++) {
    const { name, position } = lastFrameOf(disk);
    disk.logFiles(LOG_FOLDER).apply({ kind: 'cut', name, bytes: position }, true);
  }
}

/** Removes the oldest segment of the log, and the index entries of half of the records. */
function lose(cluster: BootedCluster, name: string): void {
  const { disk } = cluster.machine(name);
  loseSegment(disk);
  for (const [i, key] of disk.keys(SHARD_FOLDER, DATA_KEYS).entries())
    if (i % 2 === 0) disk.damage(SHARD_FOLDER, key, () => undefined);
}

describe('a node whose store has lost a segment', () => {
  it('starts only with --accept-loss, then recovers from its peers', async () => {
    const cluster = await filled(61);
    cluster.kill('n2');
    lose(cluster, 'n2');
    const refused = await cluster.startRefused('n2');
    expect(refused.code).toBe('KV_STORE_FAILED');
    expect(refused.message).toContain('--accept-loss');

    cluster.startOptions = { acceptLoss: true };
    const { node } = await cluster.start('n2');
    expect(
      node.events.after(0).some(({ message }) => message.includes('data loss was accepted')),
    ).toBe(true);
    const events = cluster
      .machine('n2')
      .log.lines.filter(({ message }) => /loss|lost/.test(message));
    expect(events).toHaveLength(1);
    expect(events[0]?.message).toMatch(
      /^data loss was accepted \(segment.* missing.*\): this node continues/,
    );
    await cluster.until(() => new Set(diskRecords(cluster)).size === 1, 120_000);
    expect((await cluster.run(node.hashTree.verify())).differingCount).toBe(0);
    // The peers must not mistake the node for an old disk image.
    cluster.startOptions = {};
    cluster.kill('n2');
    await cluster.start('n2');
    await cluster.execute('n2', { kind: 'put', key: 'after', value: 'v', level: 'all' });
  });
});

describe('a node that accepted data loss', () => {
  /** Returns the cluster health and the recovery alerts. */
  async function recovering(
    cluster: BootedCluster,
    viewer = 'n1',
  ): Promise<{ readonly health: string; readonly messages: readonly string[] }> {
    const { health, alerts } = await cluster.run(cluster.at(viewer).node.admin.status());
    const reported = alerts.filter(({ code }) => code === 'KV_RECOVERING');
    return { health, messages: reported.map(({ node, message }) => `${node ?? ''} ${message}`) };
  }

  it('is reported as recovering, across restarts, until every range is repaired with all owners', async () => {
    const cluster = await filled(67, 5);
    cluster.kill('n5');
    cluster.kill('n2');
    lose(cluster, 'n2');
    cluster.startOptions = { acceptLoss: true };
    await cluster.start('n2');
    expect(await recovering(cluster, 'n2')).toEqual({
      health: 'CRITICAL',
      messages: [
        expect.stringMatching(/^n2 lost part of its store.* and has recovered 0 of \d+ ranges;/),
      ],
    });
    // The ranges that do not involve the stopped owner recover.
    await cluster.scheduler.advance(40_000);
    cluster.startOptions = {};
    cluster.kill('n2');
    await cluster.start('n2');
    await cluster.scheduler.advance(10_000);
    const [part] = (await recovering(cluster)).messages;
    const [, back = 0, ranges = 0] = (
      /has recovered (\d+) of (\d+) ranges/.exec(part ?? '') ?? []
    ).map(Number);
    expect(back).toBeGreaterThan(0);
    expect(back).toBeLessThan(ranges);
    const { recovery } = await cluster.run(cluster.at('n2').node.admin.upkeep.view());
    expect(recovery).toMatchObject({ back, ranges });
    expect(cluster.at('n2').metrics.value('kv_node_recovering_ranges')).toBe(ranges - back);

    await cluster.start('n5');
    // Status shares its reports for a second.
    await cluster.scheduler.advance(1_000);
    const all = await cluster.run(cluster.at('n1').node.admin.status());
    expect(all.ranges).toMatchObject({ degraded: ranges, noQuorum: 0 });
    expect(all.alerts.map(({ code }) => code)).toEqual(['KV_RECOVERING']);
    expect(all.health).toBe('DEGRADED');
    await cluster.scheduler.advance(120_000);
    expect(await recovering(cluster)).toEqual({ health: 'HEALTHY', messages: [] });
    expect(cluster.at('n2').metrics.value('kv_node_recovering_ranges')).toBe(0);
    const events = cluster.at('n2').node.events.after(0);
    expect(events.map(({ message }) => message)).toContain(
      `recovered from data loss: ${ranges} of ${ranges} ranges are back in sync on all owners`,
    );
    expect(cluster.machine('n2').disk.valueOf(SHARD_FOLDER, LOSS_KEY)).toBeUndefined();
    cluster.kill('n2');
    await cluster.start('n2');
    expect((await recovering(cluster, 'n2')).messages).toEqual([]);
  });

  it('reports ranges with no other replica as unrecoverable', async () => {
    const cluster = await filled(72);
    const single = { mode: 'lww', replication: { dc1: 1 }, defaultTtlMs: undefined } as const;
    for (const name of ['a', 'b', 'c', 'd', 'e']) {
      const namespace = { ...single, name, defaultLevel: 'one' } as const;
      const { namespaces } = cluster.at('n1').node.admin;
      await cluster.run(namespaces.change({ action: 'create', namespace }, 5_000));
    }
    cluster.kill('n3');
    cluster.kill('n2');
    lose(cluster, 'n2');
    cluster.startOptions = { acceptLoss: true };
    await cluster.start('n2');
    // One range for each of its 16 tokens, the same in all five namespaces.
    const forGood =
      '; 16 ranges have no other owner (namespaces a, b, c and 2 more): data lost there cannot be recovered';
    const { alerts } = await cluster.run(cluster.at('n2').node.admin.status());
    const reported = alerts.find(({ code }) => code === 'KV_RECOVERING');
    expect(reported?.message.endsWith(`do not accept data loss on another node${forGood}`)).toBe(
      true,
    );
    expect(reported?.hints[0]).toBe('kv repair --node n2');

    cluster.startOptions = {};
    await cluster.start('n3');
    await cluster.scheduler.advance(120_000);
    const events = cluster.at('n2').node.events.after(0);
    const end = events.find(({ message }) => message.startsWith('recovered from data loss'));
    expect(end?.message.endsWith(`are back in sync on all owners${forGood}`)).toBe(true);
    expect(end?.severity).toBe('warn');
  });

  it('refuses to start if its data loss marker is damaged', async () => {
    const cluster = await filled(69);
    cluster.kill('n2');
    lose(cluster, 'n2');
    cluster.startOptions = { acceptLoss: true };
    await cluster.start('n2');
    // After a crash, the start would restore the marker from the record log.
    await cluster.run(cluster.drain('n2'));
    cluster.machine('n2').disk.damage(SHARD_FOLDER, LOSS_KEY, (value) => value.fill(1));
    cluster.startOptions = {};
    const refused = await cluster.startRefused('n2');
    expect(refused.message).toContain("The store's data loss marker is damaged");
  });

  it('finishes recovery immediately if no other node has a replica', async () => {
    const cluster = await BootedCluster.of(1, 68);
    await cluster.execute('n1', { kind: 'put', key: 'k', value: 'v', level: 'one' });
    cluster.kill('n1');
    loseStore(cluster.machine('n1').disk);
    cluster.startOptions = { acceptLoss: true };
    const { node } = await cluster.start('n1');
    await cluster.scheduler.advance(10_000);
    expect((await recovering(cluster)).messages).toEqual([]);
    expect(node.events.after(0).map(({ message }) => message)).toContain(
      'the data this node lost cannot be recovered: no other node has a replica; 16 ranges have no other owner (namespace default): data lost there cannot be recovered',
    );
  });
});

describe('a node that lost the tail of its log', () => {
  it('is refused by its peers with an explanation, even with --accept-loss', async () => {
    const cluster = await filled(71);
    // The tail must hold a write. An idle node rarely gossips the frames of its clock ceiling.
    await cluster.execute('n1', { kind: 'put', key: 'last', value: 'v', level: 'all' });
    await cluster.scheduler.advance(3_000);
    cluster.kill('n2');
    const { disk } = cluster.machine('n2');
    loseTail(disk);
    for (const options of [{}, { acceptLoss: true }]) {
      cluster.startOptions = options;
      const refused = await cluster.startRefused('n2');
      expect(refused.code).toBe('KV_ROLLED_BACK');
      expect(refused.message).toContain('lost the end of its log');
      expect(refused.message).toContain('--accept-rollback');
    }
    expect(disk.valueOf(SHARD_FOLDER, LOSS_KEY)).toBeUndefined();
    const put = { kind: 'put', key: 'after', value: 'v', level: 'quorum' } as const;
    await cluster.execute('n1', put);
  });
});

describe('a member whose store is missing', () => {
  it('fails every start until the loss is accepted, then recovers from its peers', async () => {
    const cluster = await filled(63);
    cluster.kill('n2');
    loseStore(cluster.machine('n2').disk);
    for (let i = 0; i < 2; i++) {
      const refused = await cluster.startRefused('n2');
      expect(refused.code).toBe('KV_STORE_FAILED');
      expect(refused.message).toContain('--accept-loss');
    }

    cluster.startOptions = { acceptLoss: true };
    await cluster.start('n2');
    await cluster.until(() => new Set(diskRecords(cluster)).size === 1, 120_000);
    cluster.startOptions = {};
    cluster.kill('n2');
    await cluster.start('n2');
    await cluster.execute('n2', { kind: 'put', key: 'after', value: 'v', level: 'all' });
  });

  it('refuses to start even as the only node of a new cluster', async () => {
    const cluster = await BootedCluster.of(1, 64);
    cluster.kill('n1');
    loseStore(cluster.machine('n1').disk);
    expect((await cluster.startRefused('n1')).code).toBe('KV_STORE_FAILED');
  });
});

describe('a member that lost its cluster metadata', () => {
  it.each([
    ['the folder is missing', (disk: MemoryDisk) => disk.loseFolder('meta')],
    ['the folder is empty', (disk: MemoryDisk) => emptyMeta(disk)],
    ['a table is unreadable', (disk: MemoryDisk) => disk.failReads('meta', utf8Encode('any key'))],
  ])('never starts again if %s', async (_, take) => {
    const cluster = await filled(65);
    cluster.kill('n2');
    take(cluster.machine('n2').disk);
    const clusterId = cluster.at('n1').node.clusterId();
    const join = { kind: 'join', clusterId, seeds: [peerAddressOf('n1')] } as const;
    for (const options of [{}, { acceptLoss: true }])
      for (const intent of [{ kind: 'restart' }, join] as const) {
        cluster.startOptions = options;
        const refused = await cluster.failure(cluster.start('n2', intent));
        expect(refused.code).toBe('KV_STORE_FAILED');
        expect(refused.message).toContain('must not vote again: replace it');
      }
  });

  it('differs from a node that never joined, which may retry', async () => {
    const cluster = await BootedCluster.of(3, 66);
    const clusterId = cluster.at('n1').node.clusterId();
    const join = { kind: 'join', clusterId } as const;
    const nobody = cluster.start('n4', { ...join, seeds: [peerAddressOf('n9')] });
    expect((await cluster.failure(nobody)).code).toBe('KV_UNREACHABLE');
    const unfinished = await cluster.startRefused('n4');
    expect(unfinished.code).toBe('KV_CONFIG_INVALID');
    expect(unfinished.message).toContain('start it with --join');
    await cluster.start('n4', { ...join, seeds: [peerAddressOf('n1')] });
    cluster.kill('n4');
    await cluster.start('n4');
  });
});

function emptyMeta(disk: MemoryDisk): void {
  for (const key of disk.keys('meta', { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) }))
    disk.damage('meta', key, () => undefined);
}

describe('a corrupt record', () => {
  it('is found by the scrub and healed from other replicas without a read', async () => {
    const cluster = await filled(62);
    cluster.kill('n3');
    cluster.startOptions = { scrubCycleMs: 60_000 };
    await cluster.start('n3');
    await cluster.scheduler.advance(30_000);
    const { disk } = cluster.machine('n3');
    const corrupt = disk.keys(SHARD_FOLDER, DATA_KEYS).filter((_, i) => i % 5 === 0);
    for (const key of corrupt)
      disk.damage(SHARD_FOLDER, key, (record) => {
        record[record.length - 5]! ^= 1;
        return record;
      });
    expect(new Set(diskRecords(cluster)).size).toBe(2);
    await cluster.until(() => new Set(diskRecords(cluster)).size === 1, 200_000);
    const { shards } = await cluster.run(cluster.at('n3').node.admin.upkeep.view());
    // Garbage collection and repair may reach some of them first.
    expect(shards[0]?.scrub.rotten).toBeGreaterThan(0);

    const { health, alerts } = await cluster.run(cluster.at('n1').node.admin.status());
    expect(alerts).toMatchObject([{ severity: 'warn', code: 'KV_ROTTEN_COPIES', node: 'n3' }]);
    expect(alerts[0]?.message).toContain(`found ${corrupt.length} corrupt records`);
    expect(health).toBe('HEALTHY');
  });

  it('degrades the cluster until it is healed', async () => {
    const cluster = await filled(70);
    cluster.kill('n1');
    const [key] = cluster.machine('n3').disk.keys(SHARD_FOLDER, DATA_KEYS);
    assert(key !== undefined, 'n3 has records');
    cluster.machine('n3').disk.damage(SHARD_FOLDER, key, (record) => {
      record[record.length - 5]! ^= 1;
      return record;
    });
    const { key: name } = decodeDataKey(key);
    const read = { kind: 'get', key: utf8Decode(name), level: 'quorum' } as const;
    await cluster.failure(cluster.execute('n3', read));
    await cluster.start('n1');
    await cluster.until(() => cluster.sees('n3', 'n1') === 'up');
    const { health, alerts } = await cluster.run(cluster.at('n3').node.admin.status());
    const corrupt = alerts.find(({ code }) => code === 'KV_ROTTEN_COPIES');
    expect(corrupt).toMatchObject({ severity: 'bad', node: 'n3' });
    expect(corrupt?.message).toContain('found 1 corrupt record in the last day, 1 not healed');
    expect(health).toBe('DEGRADED');
  });
});
