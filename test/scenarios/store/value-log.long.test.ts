import { describe, expect, it } from 'vitest';
import { REPAIR_LIMITS } from '../../../src/core/repair/repair-limits.js';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import { DATA_KEYS } from '../../../src/core/version/data-key.js';
import type { EventView } from '../../../src/core/views/event-views.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { eachAtOnce } from '../../../src/stdx/at-once.js';
import { LOG_FOLDER, SHARD_FOLDER } from '../../../src/store/format.js';
import { LOSS_KEY } from '../../../src/store/system-keys.js';
import { nodeMark, nodeStateSpan } from '../../../src/tui/views/node-state.js';
import { BootedCluster, text } from '../../support/cluster/booted-cluster.js';

async function withLogs(seed: number, size = 3): Promise<BootedCluster> {
  const cluster = new BootedCluster(new Scheduler(eachTurn), seed);
  await cluster.boot(size);
  return cluster;
}

describe('a node whose index is lost', () => {
  it('rebuilds it and emits one event with advice', async () => {
    const cluster = await withLogs(81);
    await cluster.execute('n1', { kind: 'put', key: 'k', value: 'kept', level: 'all' });
    const eventsAtStart = async (): Promise<readonly EventView[]> => {
      const { node } = await cluster.start('n2');
      return node.events.after(0).filter(({ message }) => message.includes('index'));
    };
    cluster.kill('n2');
    expect(await eventsAtStart()).toEqual([]);
    cluster.kill('n2');
    cluster.machine('n2').disk.loseFolder(SHARD_FOLDER);
    const events = await eventsAtStart();
    expect(events).toMatchObject([{ kind: 'store', severity: 'warn' }]);
    expect(events[0]?.message).toMatch(
      /^this node rebuilt its index from the record log: check the disk \(the .+\)$/,
    );
    const { shards } = await cluster.run(cluster.at('n2').node.admin.upkeep.view());
    expect(events[0]?.message).toContain(shards[0]?.log?.rebuilt?.toLowerCase());
    cluster.kill('n2');
    expect(await eventsAtStart()).toEqual([]);
  });
});

describe('a node whose index cannot read an acknowledged key that another replica missed', () => {
  it('stops serving with one event and one alert, and has the key after a restart', async () => {
    const cluster = await withLogs(14);
    cluster.kill('n3');
    await cluster.execute('n2', { kind: 'put', key: 'k', value: 'kept' });
    cluster.kill('n2');
    const { disk } = cluster.machine('n1');
    disk.failReads(SHARD_FOLDER, disk.keys(SHARD_FOLDER, DATA_KEYS)[0]!);
    await cluster.start('n3');
    const get = { kind: 'get', key: 'k', level: 'quorum' } as const;
    await cluster.failure(cluster.execute('n3', get));
    await cluster.scheduler.advance(30_000);

    const advice =
      /^stopped serving: the index is damaged; .+ restart the node .+ cannot read a block/;
    const events = cluster.at('n1').node.events.after(0);
    expect(events.filter(({ message }) => message.includes('index'))).toMatchObject([
      { severity: 'bad', message: expect.stringMatching(advice) as string },
    ]);
    const { alerts, nodes } = await cluster.run(cluster.at('n3').node.admin.status());
    const rows = nodes.map(
      (node) => `${nodeMark(node).text} ${node.name} ${nodeStateSpan(node, 0).text}`,
    );
    expect(rows).toContain('! n1 not ready');
    expect(alerts.filter(({ node }) => node === 'n1')).toMatchObject([
      { code: 'KV_STORE_UNREADABLE', message: expect.stringMatching(advice) as string },
    ]);

    cluster.kill('n1');
    await cluster.start('n1');
    await cluster.scheduler.advance(5_000);
    const read = await cluster.execute('n3', get);
    expect(read.kind === 'read' && text(read)).toBe('kept');
  });
});

describe('a node with a corrupt large value in its log', () => {
  it('keeps the segment, with a warning, until the other replicas have healed the value', async () => {
    const cluster = await withLogs(82);
    await cluster.execute('n1', {
      kind: 'put',
      key: 'large',
      value: 'v'.repeat(2_100),
      level: 'all',
    });
    // Wait for the first repair and scrub, which would otherwise heal the value.
    await cluster.scheduler.advance(STORE_LIMITS.scrubFirstMs + 5_000);
    const { disk } = cluster.machine('n3');
    disk.damage(SHARD_FOLDER, disk.keys(SHARD_FOLDER, DATA_KEYS)[0]!, (value) =>
      value.fill(0, 100, 101),
    );
    for (let i = 0; i < 200; i++) {
      const value = `${i}`.repeat(1_000);
      // Later segments stay half full, so the collector prefers the damaged one.
      const key = i >= 20 && i % 2 === 0 ? `kept${i}` : `k${i % 5}`;
      await cluster.execute('n1', { kind: 'put', key, value, level: 'all' });
    }
    await cluster.scheduler.advance(10_000);
    const { health, alerts } = await cluster.run(cluster.at('n1').node.admin.status());
    expect(alerts).toMatchObject([{ severity: 'warn', code: 'KV_SEGMENTS_STUCK', node: 'n3' }]);
    expect(alerts[0]?.message).toMatch(
      /^cannot free 1 segment of its log \(.+\) because of damage/,
    );
    expect(health).toBe('HEALTHY');
    await cluster.scheduler.advance(2 * STORE_LIMITS.scrubAgainMs);
    const healed = await cluster.run(cluster.at('n1').node.admin.status());
    expect(healed.alerts).toMatchObject([{ severity: 'warn', code: 'KV_ROTTEN_COPIES' }]);
  });
});

it('a client keeps its throughput when a disk failure stops one node', async () => {
  const cluster = await withLogs(83);
  const { client } = cluster.client('app');
  await cluster.run(client.put('k', 'v'));
  const readAll = async (): Promise<number> => {
    const startMs = cluster.scheduler.nowMs();
    // More than the retry budget covers, if every third read went to the stopped node first.
    await cluster.run(
      eachAtOnce(Array(6_000).keys(), 50, async (n) => {
        await client.get(`k${n}`);
      }),
    );
    return cluster.scheduler.nowMs() - startMs;
  };
  const healthyMs = await readAll();
  cluster.machine('n2').disk.failWrites(SHARD_FOLDER);
  await cluster.until(() => cluster.at('n2').node.readiness.notReady() !== undefined, 60_000);
  expect(await readAll()).toBeLessThan(1.2 * healthyMs);
});

it('a verification that finds a hidden record stops the node and leaves the hash tree unchanged', async () => {
  const cluster = await withLogs(84);
  await cluster.execute('n1', { kind: 'put', key: 'k', value: 'kept', level: 'all' });
  const { disk } = cluster.machine('n1');
  disk.damage(SHARD_FOLDER, disk.keys(SHARD_FOLDER, DATA_KEYS)[0]!, () => undefined);
  const { admin, readiness } = cluster.at('n1').node;
  admin.upkeep.job({ kind: 'verify', action: 'start', range: undefined });
  await cluster.scheduler.advance(1_000);
  expect(readiness.notReady()?.message).toMatch(/the index does not match the hash tree/);
});

it.each(['kv compact', 'a full disk'])('%s frees garbage below the threshold', async (cause) => {
  const cluster = await withLogs(85);
  for (let i = 0; i < 3; i++)
    await cluster.execute('n1', { kind: 'put', key: 'k', value: 'v'.repeat(3_000), level: 'all' });
  const { upkeep } = cluster.at('n1').node.admin;
  const freedBytes = async (): Promise<number | undefined> => {
    await cluster.scheduler.advance(5_000);
    return (await cluster.run(upkeep.view())).shards[0]?.log?.freedBytes;
  };
  expect(await freedBytes()).toBe(0);
  if (cause === 'kv compact') upkeep.job({ kind: 'compact', action: 'start', range: undefined });
  else cluster.machine('n1').disk.setFreeBytes(1_000_000);
  expect(await freedBytes()).toBeGreaterThan(6_000);
});

it('a node that lost its store is refilled without pausing between ranges', async () => {
  const cluster = await withLogs(86, 4);
  for (let i = 0; i < 300; i++)
    await cluster.execute('n1', { kind: 'put', key: `k${i}`, value: 'v', level: 'all' });
  await cluster.scheduler.advance(60_000);
  cluster.kill('n2');
  const { disk } = cluster.machine('n2');
  const held = disk.keys(SHARD_FOLDER, DATA_KEYS);
  for (const folder of [SHARD_FOLDER, LOG_FOLDER]) disk.loseFolder(folder);
  cluster.startOptions = { acceptLoss: true };
  await cluster.start('n2');
  await cluster.scheduler.advance(REPAIR_LIMITS.pollMs + 1_000);
  expect(disk.keys(SHARD_FOLDER, DATA_KEYS)).toEqual(held);
  expect(disk.valueOf(SHARD_FOLDER, LOSS_KEY)).toBeUndefined();
});

describe('the scrub of a record log', () => {
  it('heals a value that nobody reads, and alerts while it is late', async () => {
    const cluster = new BootedCluster(new Scheduler(eachTurn), 83);
    cluster.startOptions = { scrubCycleMs: 20_000 };
    await cluster.boot(3);
    const value = 'v'.repeat(100_000);
    for (let i = 0; i < 10; i++)
      await cluster.execute('n1', { kind: 'put', key: `k${i}`, value, level: 'all' });
    const { disk } = cluster.machine('n2');
    disk.damage(SHARD_FOLDER, disk.keys(SHARD_FOLDER, DATA_KEYS)[0]!, (held) =>
      held.fill(0, 99, 100),
    );
    await cluster.scheduler.advance(42_000);
    expect(cluster.at('n2').metrics.value('kv_store_scrub_rotten_total')).toBe(1);
    expect(cluster.at('n2').metrics.value('kv_store_unhealed_copies')).toBe(0);

    const lateOn = async (): Promise<readonly (string | undefined)[]> => {
      const { alerts } = await cluster.run(cluster.at('n2').node.admin.status());
      return alerts.filter(({ code }) => code === 'KV_SCRUB_LATE').map(({ node }) => node);
    };
    expect(await lateOn()).toEqual([]);
    await cluster.run(cluster.at('n2').node.stop());
    cluster.kill('n2');
    await cluster.scheduler.advance(30_000);
    await cluster.start('n2');
    await cluster.scheduler.advance(100);
    expect(await lateOn()).toEqual(['n2']);
    await cluster.scheduler.advance(5_000);
    expect(await lateOn()).toEqual([]);
  });
});
