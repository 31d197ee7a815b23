import { expect, it } from 'vitest';
import { FollowedFeed } from '../../../src/cli/cluster/followed-feed.js';
import { FeedCluster, SHOP } from '../../support/feed/feed-cluster.js';

async function following() {
  const cluster = await FeedCluster.withFeed(3);
  const { client, process } = cluster.client('viewer');
  const feed = new FollowedFeed(client, SHOP, process);
  await cluster.run(feed.take());
  return { cluster, feed };
}

it('the Keys view keeps one request open while nothing changes, and then gets the change', async () => {
  const { cluster, feed } = await following();
  const cursors = new Set<string | undefined>();
  for (let refreshes = 0; refreshes < 5; refreshes++) {
    cursors.add((await cluster.run(feed.take())).cursor);
    await cluster.scheduler.advance(100);
  }
  // Each page has a cursor of its own.
  expect([...cursors]).toEqual([feed.cursor]);
  await cluster.write('k', 1);
  const { changes } = await cluster.run(feed.take());
  expect(changes.map(({ key }) => Buffer.from(key).toString())).toEqual(['k0']);
});

it('the Keys view gives up its place if one refresh cannot take all changes', async () => {
  const { cluster, feed } = await following();
  const value = new Uint8Array(600_000);
  await cluster.run(
    cluster.kv.putMany(
      Array.from({ length: 20 }, (_, i) => [`k${i}`, value] as const),
      SHOP,
    ),
  );
  expect((await cluster.run(feed.take())).cursor).toBeUndefined();
});
