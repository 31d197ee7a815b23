import { expect, it } from 'vitest';
import { PAGE_BUDGETS } from '../../../src/node/scan/scan-limits.js';
import { keysOf, ScanCluster } from './scan-cluster.js';

const MIB = 1024 * 1024;

it('a long stretch of tombstones gives empty pages with a cursor', async () => {
  const cluster = await ScanCluster.of(1);
  await cluster.run(cluster.via('n1').deleteMany(keysOf(PAGE_BUDGETS.none.records + 1, '{q}')));
  await cluster.fill(['{q}last']);
  const pages = await cluster.pages('n1', { tag: 'q' });
  expect(pages[0]).toMatchObject({ entries: [], cursor: expect.any(String) as string });
  expect(pages.at(-1)?.entries.map((entry) => entry.keyText())).toEqual(['{q}last']);
});

it('large values come one per page, and stay on the replicas unless they are wanted', async () => {
  const cluster = await ScanCluster.of(2, 1, (one) => (one.hasRecordLog = true));
  await cluster.fill(keysOf(3, '{b}'), 'x'.repeat(MIB));
  await cluster.fill(['{b}small'], 'x'.repeat(400));
  const [keys] = await cluster.pages('n1', { tag: 'b', keysOnly: true });
  expect(keys?.entries.map(({ sizeBytes }) => sizeBytes)).toEqual([MIB, MIB, MIB, 400]);
  expect(() => keys?.entries[0]?.text()).toThrow('has no values');
  expect(await cluster.keys('n1', { prefix: 'other' })).toEqual([]);
  const largest = (): number => Math.max(...cluster.sent.map(({ bytes }) => bytes));
  expect(largest()).toBeLessThan(400);
  const pages = await cluster.pages('n1', { tag: 'b' });
  expect(pages.map(({ entries }) => entries.map(({ value }) => value.length))).toEqual([
    [MIB],
    [MIB],
    [MIB],
    [400],
  ]);
  expect(largest()).toBeLessThan(2 * MIB);
});

it('a small namespace over 512 ranges takes eight pages, and leaves the cache alone', async () => {
  const cluster = await ScanCluster.of(
    4,
    1,
    (one) => (one.startOptions = { ...one.startOptions, vnodes: 128, cacheBytes: MIB }),
  );
  await cluster.fill(keysOf(20));
  const pages = await cluster.pages('n1');
  expect(pages.map(({ progress }) => progress * 8)).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
  expect(await cluster.keys('n1')).toEqual(keysOf(20));
  const { metrics } = cluster.at('n1');
  expect(metrics.value('kv_scan_keys_total')).toBe(40);
  await cluster.run(cluster.via('n1').getMany(keysOf(20)));
  expect(metrics.value('kv_store_cache_hits_total')).toBe(0);
  for (let i = 0; i < 3; i++) await cluster.run(cluster.via('n1').getMany(keysOf(20)));
  expect(metrics.value('kv_store_cache_hits_total')).toBeGreaterThan(0);
});

it('pages are smaller while the node has other clients', async () => {
  const cluster = await ScanCluster.of(1);
  await cluster.fill(keysOf(300, '{p}'));
  for (const size of [PAGE_BUDGETS.served.records, 300]) {
    await cluster.scheduler.advance(1_000);
    expect((await cluster.pages('n1', { tag: 'p' }))[0]?.entries).toHaveLength(size);
  }
});

it('a local level reads only in the data centre of the client', async () => {
  const cluster = await ScanCluster.of(
    4,
    1,
    (one) => (one.locationOf = (host) => ({ host, rack: 'r', dc: host < 'n3' ? 'dc1' : 'dc2' })),
  );
  await cluster.fill(keysOf(10));
  for (const [level, asked] of [
    ['local-quorum', ['n4']],
    ['each-quorum', ['n1', 'n2', 'n4']],
  ] as const) {
    expect(await cluster.keys('n3', { level })).toEqual(keysOf(10));
    expect(new Set(cluster.sent.map(({ by }) => by))).toEqual(new Set(asked));
  }
});

it('a scan rests between pages only while the node has other clients', async () => {
  const cluster = await ScanCluster.of(1);
  await cluster.fill(keysOf(100));
  await cluster.keys('n1');
  cluster.diskDelayMs = () => 2;
  const timed = async (): Promise<number> => {
    await cluster.scheduler.advance(1_000);
    const startMs = cluster.scheduler.nowMs();
    await cluster.keys('n1');
    return cluster.scheduler.nowMs() - startMs;
  };
  await cluster.fill(keysOf(100));
  const [busyMs, idleMs] = [await timed(), await timed()];
  expect(busyMs).toBeGreaterThan(3 * idleMs);
});
