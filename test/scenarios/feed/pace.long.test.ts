import { describe, expect, it } from 'vitest';
import { FeedPace, type FeedPaceParts } from '../../../src/node/feed/feed-pace.js';
import { favourClients } from '../../support/cluster/favour.js';
import { faultyLinks } from '../../support/cluster/link-faults.js';
import { FeedCluster, SHOP } from '../../support/feed/feed-cluster.js';
import { collect } from '../../support/scan/scan-cluster.js';

/** Returns how long n1 takes to deliver the changes after the cursor. */
async function catchUpMs(cluster: FeedCluster, cursor: string): Promise<number> {
  const startMs = cluster.scheduler.nowMs();
  await cluster.run(collect(cluster.via('n1').changes({ cursor, follow: false, ...SHOP })));
  return cluster.scheduler.nowMs() - startMs;
}

/** Opens three nodes with a backlog, and lets them forget the load that wrote it. */
async function withBacklog(
  prepare?: Parameters<typeof FeedCluster.withFeed>[2],
): Promise<{ cluster: FeedCluster; cursor: string }> {
  const cluster = await FeedCluster.withFeed(3, {}, prepare);
  await favourClients(cluster);
  const cursor = await cluster.mark();
  await cluster.write('k', 1_000, 'all');
  for (let times = 0; times < 2; times++) {
    await catchUpMs(cluster, cursor);
    await cluster.scheduler.advance(1_000);
  }
  return { cluster, cursor };
}

describe('a consumer that catches up', () => {
  it.each(['writes', 'reads'] as const)('yields to the %s of clients', async (kind) => {
    const { cluster, cursor } = await withBacklog();
    const idleMs = await catchUpMs(cluster, cursor);
    const busyMs = await cluster.beside({ kind }, () => catchUpMs(cluster, cursor));
    expect(busyMs).toBeGreaterThan(3 * idleMs);
  });

  it('does not take the reads of feeds for those of clients', async () => {
    const { cluster, cursor } = await withBacklog();
    await cluster.scheduler.advance(20_000);
    const firstMs = await catchUpMs(cluster, cursor);
    for (let times = 0; times < 3; times++) {
      await cluster.scheduler.advance(250);
      expect(await catchUpMs(cluster, cursor)).toBeLessThan(1.5 * firstMs);
    }
  });
});

it('many consumers that catch up together have a bounded number of reads in flight', async () => {
  const reads = { open: 0, max: 0 };
  const counting = faultyLinks((link) => ({
    data: (request, remainingMs, done) => {
      reads.max = Math.max(reads.max, ++reads.open);
      link.data(request, remainingMs, (reply) => {
        reads.open -= 1;
        done(reply);
      });
    },
  }));
  const cluster = await FeedCluster.withFeed(2, {}, counting);
  const cursor = await cluster.mark();
  await cluster.write('k', 8, 'all');
  reads.max = 0;
  const kv = cluster.via('n1');
  const feeds = Array.from({ length: 100 }, () => kv.changes({ cursor, follow: false, ...SHOP }));
  const all = await cluster.run(Promise.all(feeds.map(collect)));
  expect(all.flat()).toHaveLength(800);
  expect(reads.max).toBeLessThanOrEqual(64);
});

it('a consumer that keeps up does not wait for one that yields', async () => {
  const { cluster, cursor } = await withBacklog();
  const now = await cluster.mark();
  await cluster.write('new', 3, 'all');
  await cluster.beside({ kind: 'writes' }, async () => {
    const aloneMs = await catchUpMs(cluster, now);
    const kv = cluster.via('n1');
    const others = Array.from({ length: 8 }, () =>
      collect(kv.changes({ cursor, follow: false, ...SHOP })),
    );
    await cluster.scheduler.advance(100);
    expect(await catchUpMs(cluster, now)).toBeLessThan(2 * aloneMs);
    await cluster.run(Promise.all(others));
  });
});

describe('the time for which changes gather', () => {
  it.each([
    { busy: 0.4, ms: 50 },
    { busy: 0.625, ms: 275 },
    { busy: 0.9, ms: 500 },
    { busy: undefined, ms: 50 },
  ])('is $ms ms at a utilisation of $busy', ({ busy, ms }) => {
    const pace = new FeedPace({ utilisation: () => busy } as FeedPaceParts);
    expect(pace.gatherMs()).toBeCloseTo(ms);
  });

  // A simulated node's event loop counts as fully busy.
  it('gives a consumer of a busy node few pages, and all changes', async () => {
    const cluster = await FeedCluster.withFeed(3);
    const pages = cluster.via('n1').changes(SHOP).pages();
    await cluster.run(pages.next());
    const keys = new Set<string>();
    const tookMs = await cluster.beside({ kind: 'writes', ...SHOP }, async () => {
      const startMs = cluster.scheduler.nowMs();
      for (let count = 0; count < 20; count++)
        for (const change of (await cluster.run(pages.next())).value?.changes ?? [])
          keys.add(change.keyText());
      return cluster.scheduler.nowMs() - startMs;
    });
    expect(keys.size).toBe(10);
    expect(tookMs).toBeGreaterThan(5_000);
  });
});
