import { describe, expect, it } from 'vitest';
import { expected } from '../../../src/core/errors.js';
import { FEED_LIMITS } from '../../../src/core/feed/feed-limits.js';
import type { ChangesRequest, ChangesResult } from '../../../src/core/feed/feed-messages.js';
import { SCAN_LIMITS } from '../../../src/core/scan/scan-limits.js';
import { dataCodec } from '../../../src/rpc/wire/data-codec.js';
import { faultyLinks } from '../../support/cluster/link-faults.js';
import { FeedCluster, SHOP } from '../../support/feed/feed-cluster.js';

const NONE = new Uint8Array(0);
const NEW = { prefix: NONE, worker: 0, workers: 0, cursor: '', start: '', ...SHOP };

function pageOf(
  cluster: FeedCluster,
  request: Partial<ChangesRequest>,
  { connection = 'a', hasRoom = true } = {},
): Promise<ChangesResult> {
  const reader = { user: undefined, connection, reserve: async () => hasRoom };
  const whole = { ...NEW, follow: true, continues: true, ...request };
  return cluster.at('n1').node.changes(whole, 10_000, reader);
}

it.each(['lww', 'siblings', 'serial'] as const)(
  'a page reads only what fits when large values follow small ones in mode %s',
  async (mode) => {
    let readBytes = 0;
    const counting = faultyLinks((link) => ({
      data: (request, remainingMs, done) =>
        link.data(request, remainingMs, (reply) => {
          readBytes += dataCodec.replyBytes(reply);
          done(reply);
        }),
    }));
    const cluster = await FeedCluster.withFeed(3, { mode, replication: { dc1: 1 } }, counting);
    const cursor = await cluster.mark();
    await cluster.write('small', 120);
    const { kv } = cluster;
    for (let i = 0; i < 40; i++) await cluster.run(kv.put(`k${i}`, new Uint8Array(200_000), SHOP));
    await cluster.scheduler.advance(20_000);
    for (const start of [{ cursor }, { snapshot: true }]) {
      const pages = kv.changes({ follow: false, ...start, ...SHOP }).pages();
      let count = 0;
      for (let isOver = false; !isOver;) {
        readBytes = 0;
        const { value } = await cluster.run(pages.next());
        expect(readBytes).toBeLessThan(2 * SCAN_LIMITS.pageBytes);
        count += value?.changes.length ?? 0;
        isOver = value === undefined;
      }
      expect(count).toBe(160);
    }
  },
);

it.each(['history', 'snapshot'])('a large value of a %s waits for memory', async (start) => {
  const cluster = await FeedCluster.withFeed(1);
  await cluster.run(cluster.kv.put('k', new Uint8Array(100_000), SHOP));
  let cursor = '';
  for (const hasRoom of [false, true]) {
    let count = 0;
    for (let pages = 0; pages < 12 && count === 0; pages++) {
      const page = await cluster.run(pageOf(cluster, { start, cursor }, { hasRoom }));
      cursor = page.cursor;
      count += page.changes.length;
    }
    expect(count).toBe(Number(hasRoom));
  }
});

describe('a node', () => {
  it('with all its feeds on one connection refuses only that connection', async () => {
    const cluster = await FeedCluster.withFeed(1);
    await cluster.run(
      Promise.all(Array.from({ length: FEED_LIMITS.streams }, () => pageOf(cluster, {}))),
    );
    expect((await cluster.failure(pageOf(cluster, {}))).code).toBe('KV_OVERLOADED');
    await cluster.run(pageOf(cluster, {}, { connection: 'b' }));
    expect((await cluster.failure(pageOf(cluster, {}))).code).toBe('KV_OVERLOADED');
  });

  it('forgets an idle feed, whose cursor still continues', async () => {
    const cluster = await FeedCluster.withFeed(1);
    const { cursor } = await cluster.run(pageOf(cluster, {}));
    const consumers = (): unknown => cluster.at('n1').metrics.value('kv_changes_consumers');
    await cluster.write('k', 3);
    expect(consumers()).toBe(1);
    await cluster.scheduler.advance(FEED_LIMITS.streamIdleMs);
    expect(consumers()).toBe(0);
    expect((await cluster.run(pageOf(cluster, { cursor }))).changes).toHaveLength(3);
  });

  it('refuses the pages of scans beyond those that may wait, and serves the others', async () => {
    const cluster = await FeedCluster.withFeed(1);
    const { permits, maxWaiting } = SCAN_LIMITS.coordinated;
    const scan = {
      ...NEW,
      tag: NONE,
      from: NONE,
      to: NONE,
      level: '',
      keysOnly: true,
      pageSize: 1,
    };
    const failures: string[] = [];
    const pages = Array.from({ length: permits + maxWaiting + 1 }, () =>
      cluster
        .at('n1')
        .node.scan(scan, 10_000)
        .catch((error: unknown) => failures.push(expected(error).code)),
    );
    await cluster.run(Promise.all(pages));
    expect(failures).toEqual(['KV_OVERLOADED']);
  });
});
