import { describe, expect, it } from 'vitest';
import { FeedCluster, SHOP } from '../../support/feed/feed-cluster.js';
import { collect } from '../../support/scan/scan-cluster.js';

const NODES = ['n1', 'n2', 'n3'];

describe('a follower', () => {
  it.each([0, 8])('gets a gap after all nodes are rolled back by %i epochs', async (epochs) => {
    const cluster = await FeedCluster.withFeed(3);
    const images = NODES.map((name) => cluster.machine(name).disk.copy());
    for (let i = 0; i < epochs; i++) await cluster.alter(3_600_000 + i);
    await cluster.write('k', 5, 'all');
    let end: unknown;
    collect(cluster.kv.changes(SHOP)).catch((error: unknown) => (end = error));
    await cluster.scheduler.advance(1_000);
    for (const [at, name] of NODES.entries()) {
      cluster.kill(name);
      cluster.addMachine(name, images[at]!);
      cluster.acceptingRollback.add(name);
    }
    await cluster.run(Promise.all(NODES.map((name) => cluster.launch(name).up())));
    await cluster.until(() => end !== undefined, 60_000);
    expect(end).toMatchObject({ code: 'KV_CHANGES_GAP' });
  });

  it('gets no gap from a node that has only missed the epoch of its cursor', async () => {
    const cluster = await FeedCluster.withFeed(3);
    await cluster.until(() => cluster.view('n3').metadata.voters.length === 3);
    await cluster.lose('n3');
    await cluster.alter(3_600_000);
    const cursor = await cluster.mark();
    for (const name of ['n1', 'n2']) cluster.kill(name);
    await cluster.start('n3');
    const feed = cluster.via('n3').changes({ cursor, ...SHOP });
    expect((await cluster.failure(collect(feed))).row.retryable).toBe(true);
  });

  it('moves on when its only endpoint leaves, and again when the next node does', async () => {
    const cluster = await FeedCluster.withFeed(1, { replication: { dc1: 1 } });
    const live = await cluster.follow();
    for (const number of [1, 2]) {
      await cluster.scheduler.advance(1_000);
      await cluster.addNode(`n${number + 1}`);
      await cluster.takeOut(`n${number}`, 'leave');
      const [key] = await cluster.write(`after n${number} `, 1);
      await cluster.until(() => live.changes.some((one) => one.keyText() === key), 30_000);
    }
    await live.stop();
    expect(new Set(live.changes.map((one) => one.keyText())).size).toBe(2);
  });
});
