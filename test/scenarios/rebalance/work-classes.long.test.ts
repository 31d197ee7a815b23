import { expect, it } from 'vitest';
import type { WorkClass } from '../../../src/core/pace-limits.js';
import { favourClients } from '../../support/cluster/favour.js';
import { FeedCluster, SHOP } from '../../support/feed/feed-cluster.js';
import { collect } from '../../support/scan/scan-cluster.js';

const WRITES = { kind: 'writes', keys: 1 } as const;

/** Returns the highest share that a class has on n2 beside clients, and the turns that it takes. */
async function watched(cluster: FeedCluster, work: WorkClass, run: () => Promise<unknown>) {
  const read = (name: string): number =>
    cluster.at('n2').metrics.series(`kv_background_${name}`)[work] ?? NaN;
  // Among four nodes, n2 may not be a replica of a single key.
  return await cluster.beside({ ...WRITES, keys: 8 }, async () => {
    await cluster.scheduler.advance(11_000);
    const before = read('turns_total');
    let share = 0;
    const sample = (): void => {
      share = Math.max(share, read('share'));
      cluster.scheduler.after(20, sample);
    };
    sample();
    await run();
    // Urgent work may end between two samples.
    return { share: Math.max(share, read('share')), turns: read('turns_total') - before };
  });
}

it('a status is computed in turns', async () => {
  const cluster = await FeedCluster.withFeed(2);
  await favourClients(cluster);
  const status = () => cluster.run(cluster.at('n2').node.admin.status());
  expect((await watched(cluster, 'admin', status)).turns).toBeGreaterThan(0);
});

it.each([
  { changesBytes: undefined, isUrgent: false },
  { changesBytes: 40_000, isUrgent: true },
])('a replica reads a backlog of notes in turns: %o', async ({ changesBytes, isUrgent }) => {
  const cluster = await FeedCluster.withFeed(2, { changesBytes });
  const cursor = await cluster.mark();
  for (let i = 0; i < 300; i++) await cluster.write(`k${i}-`, 1);
  await favourClients(cluster);
  const { share, turns } = await watched(cluster, 'feeds', () =>
    cluster.run(collect(cluster.via('n1').changes({ cursor, follow: false, ...SHOP }))),
  );
  expect(turns).toBeGreaterThan(0);
  expect(share > 0.2).toBe(isUrgent);
});

it.each([
  { action: 'leave', isUrgent: false },
  { action: 'remove', isUrgent: true },
] as const)('streaming is urgent only for a missing replica: %o', async ({ action, isUrgent }) => {
  const cluster = await FeedCluster.withFeed(4);
  await favourClients(cluster);
  const { share } = await watched(cluster, 'streaming', () => cluster.takeOut('n4', action));
  expect(share > 0.2).toBe(isUrgent);
});

it('a node with clients pays for the hints that it receives', async () => {
  const cluster = await FeedCluster.withFeed(3);
  const hints = (action: 'pause' | 'resume') =>
    cluster.run(Promise.all(cluster.running().map(({ node }) => node.admin.hints(action, ''))));
  await hints('pause');
  cluster.kill('n2');
  await cluster.write('k', 200);
  await cluster.scheduler.advance(5_000);
  await cluster.run(cluster.start('n2'));
  cluster.diskDelayMs = () => 2;
  await watched(cluster, 'hints', async () => {
    await hints('resume');
    await cluster.until(() => cluster.running().every(({ node }) => node.hints.count === 0));
  });
  const seconds = cluster.at('n2').metrics.series('kv_background_thread_seconds_total');
  expect(seconds['hints']).toBeGreaterThan(0);
});
