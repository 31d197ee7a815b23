import { expect, it } from 'vitest';
import { pageBudget, SCAN_LIMITS } from '../../../src/core/scan/scan-limits.js';
import { favourClients } from '../../support/cluster/favour.js';
import { keysOf, ScanCluster } from '../../support/scan/scan-cluster.js';

const MIB = 1024 * 1024;
const IDLE = pageBudget(Infinity);

/** Reads through n1 at the given rate for a second, after the node has forgotten earlier load. */
async function serve(cluster: ScanCluster, perSecond: number, key?: string): Promise<void> {
  await cluster.scheduler.advance(1_000);
  await cluster.keys('n1', { tag: 'none' });
  // The reads of a single key would share flights.
  const keys = Array.from({ length: perSecond }, (_, i) => key ?? `k${i}`);
  const reads = cluster.via('n1').getMany(keys);
  await cluster.scheduler.advance(1_000);
  await cluster.run(reads);
}

it('the first pass over a long stretch of tombstones gives empty pages with a cursor', async () => {
  const cluster = await ScanCluster.of(1);
  await cluster.run(
    cluster.via('n1').deleteMany(keysOf(IDLE.records / SCAN_LIMITS.omittedShare + 1, '{q}')),
  );
  await cluster.fill(['{q}last']);
  const pages = await cluster.pages('n1', { tag: 'q' });
  expect(pages[0]).toMatchObject({ entries: [], cursor: expect.any(String) as string });
  expect(pages.at(-1)?.entries.map((entry) => entry.keyText())).toEqual(['{q}last']);
  expect(await cluster.pages('n1', { tag: 'q' })).toHaveLength(1);
});

it('large values come one per page, and stay on the replicas unless they are wanted', async () => {
  const cluster = await ScanCluster.of(2, 1);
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

it('pages are as small as the node is busy with other clients', async () => {
  const cluster = await ScanCluster.of(1);
  await cluster.fill(keysOf(600, '{p}'));
  await cluster.fill(['large'], 'x'.repeat(MIB));
  const sizeBeside = async (perSecond: number, key?: string): Promise<number | undefined> => {
    await serve(cluster, perSecond, key);
    return (await cluster.pages('n1', { tag: 'p' }))[0]?.entries.length;
  };
  expect(await sizeBeside(50)).toBe(600);
  // A thousand requests a second leave half of the thread.
  expect(await sizeBeside(1_000)).toBeLessThanOrEqual(pageBudget(2).records);
  expect(await sizeBeside(30, 'large')).toBeLessThan(400);
  expect(await sizeBeside(0)).toBe(600);
});

it('a local level reads only in the data centre of the client', async () => {
  const cluster = await ScanCluster.of(
    4,
    1,
    (one) => (one.locationOf = (host) => ({ host, rack: 'r', dc: host < 'n3' ? 'dc1' : 'dc2' })),
  );
  await cluster.fill(keysOf(10));
  for (const [level, request] of [
    ['local-quorum', ['n4']],
    ['each-quorum', ['n1', 'n2', 'n4']],
  ] as const) {
    expect(await cluster.keys('n3', { level })).toEqual(keysOf(10));
    expect(new Set(cluster.sent.map(({ by }) => by))).toEqual(new Set(request));
  }
});

it('a scan rests between pages only once it has gone on, and only if the budget is low', async () => {
  const cluster = await ScanCluster.of(1);
  const { scheduler } = cluster;
  await cluster.fill(keysOf(400));
  await cluster.keys('n1');
  cluster.diskDelayMs = () => 2;
  const timeOf = async (pageSize: number): Promise<number> => {
    await scheduler.advance(11_000);
    const startMs = scheduler.nowMs();
    await cluster.keys('n1', { pageSize });
    return scheduler.nowMs() - startMs;
  };
  const [shortMs, longMs] = [await timeOf(1_000), await timeOf(1)];
  expect([shortMs < SCAN_LIMITS.requestMs, longMs > SCAN_LIMITS.requestMs]).toEqual([true, true]);
  const client = cluster.via('n1');
  const read = (n: number): void => {
    void client.get(`k${n}`);
    scheduler.after(1_000 / 50, () => read(n + 1));
  };
  read(0);
  expect(await timeOf(1_000)).toBeLessThan(1.5 * shortMs);
  expect(await timeOf(1)).toBeLessThan(1.5 * longMs);
  await favourClients(cluster);
  expect(await timeOf(1_000)).toBeLessThan(1.5 * shortMs);
  expect(await timeOf(1)).toBeGreaterThan(3 * longMs);
});
