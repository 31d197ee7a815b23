import { describe, expect, it } from 'vitest';
import { expected } from '../../../src/core/errors.js';
import { loseStore } from '../../../src/sim/faults/data-loss.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { FeedCluster, SHOP } from '../../support/feed/feed-cluster.js';
import { collect } from '../../support/scan/scan-cluster.js';

async function expectGap(cluster: FeedCluster, cursor: string | undefined): Promise<void> {
  const feed = cluster.kv.changes({ cursor, follow: false, ...SHOP });
  const { code, message } = await cluster.failure(collect(feed));
  expect([code, message.includes('--snapshot')]).toEqual(['KV_CHANGES_GAP', true]);
}

/** Restarts a node after `harm` has been done to its disk, and waits until it has recovered. */
async function restart(
  cluster: FeedCluster,
  name: string,
  harm?: 'index' | 'store',
): Promise<void> {
  cluster.kill(name);
  const { disk } = cluster.machine(name);
  if (harm === 'index') disk.loseFolder(SHARD_FOLDER);
  if (harm === 'store') loseStore(disk);
  if (harm === 'store') cluster.acceptingLoss.add(name);
  const { node } = await cluster.start(name);
  await cluster.until(() => node.awaitedData() === undefined, 120_000);
  await cluster.scheduler.advance(3_000);
}

const distinct = (keys: readonly string[]): readonly string[] => [...new Set(keys)];

describe('a consumer that was away misses nothing', () => {
  it('after all nodes crashed, and while one is down', async () => {
    const cluster = await FeedCluster.withFeed(3);
    const cursor = await cluster.mark();
    const keys = await cluster.write('k', 30);
    for (const name of ['n1', 'n2', 'n3']) cluster.kill(name);
    await cluster.run(Promise.all(['n1', 'n2'].map((name) => cluster.launch(name).up())));
    expect((await cluster.read({ cursor })).keys).toEqual(keys);
  });

  it.each(['index', 'store'] as const)('after one node lost its %s', async (harm) => {
    const cluster = await FeedCluster.withFeed(3);
    await cluster.write('before', 30, 'all');
    const cursor = await cluster.mark();
    const keys = await cluster.write('k', 30);
    await restart(cluster, 'n2', harm);
    const read = await cluster.read({ cursor });
    expect(read.keys).toEqual(keys);
    // That round has made up for the loss, so the next one is tolerated too.
    await restart(cluster, 'n3', harm);
    expect((await cluster.read({ cursor: read.cursor })).keys).toEqual([]);
  });

  it.each([1, 3])('after every node was retired, with %i replicas', async (copies) => {
    const cluster = await FeedCluster.withFeed(3, { replication: { dc1: copies } });
    await cluster.write('before', 30, 'all');
    const cursor = await cluster.mark();
    const live = await cluster.follow();
    const keys = await cluster.write('k', 30);
    for (const number of [1, 2, 3]) {
      await cluster.addNode(`n${number + 3}`);
      await cluster.takeOut(`n${number}`, 'leave');
    }
    expect(
      distinct((await cluster.read({ cursor })).keys).filter((key) => key.startsWith('k')),
    ).toEqual(keys);
    // Moving the data causes no changes for a consumer that has kept up.
    expect(live.changes.map((one) => one.keyText()).sort()).toEqual(keys);
    expect((await cluster.read({ cursor: await live.stop() })).keys).toEqual([]);
  });

  it('after all clocks jumped beyond the time to keep, and back', async () => {
    const cluster = await FeedCluster.withFeed(3, { changesMs: 60_000 });
    const cursor = await cluster.mark();
    const keys = await cluster.write('k', 5, 'all');
    for (const byMs of [3_600_000, -3_600_000]) {
      await cluster.scheduler.advance(3_000);
      for (const name of ['n1', 'n2', 'n3']) cluster.machine(name).clock.jump(byMs);
    }
    await cluster.scheduler.advance(3_000);
    expect((await cluster.read({ cursor })).keys).toEqual(keys);
  });

  it('after a join was cancelled', async () => {
    const cluster = await FeedCluster.withFeed(2, { replication: { dc1: 1 } });
    const cursor = await cluster.mark();
    const keys = await cluster.write('k', 30);
    await cluster.join('n3');
    await cluster.change('n1', { action: 'commit' }, { checks: 'skip' });
    await cluster.change('n1', {
      action: 'cancel',
      plan: cluster.view('n1').metadata.plan?.id ?? 0,
    });
    await cluster.until(() => cluster.members('n1').includes('n3 removed'), 120_000);
    const feed = cluster.via('n1').changes({ cursor, follow: false, ...SHOP });
    expect((await cluster.run(collect(feed))).map((one) => one.keyText()).sort()).toEqual(keys);
  });

  it('after a node left whose notes, like those of its heirs, nearly filled their space', async () => {
    const cluster = await FeedCluster.withFeed(4, { changesBytes: 26_000 });
    const cursor = await cluster.mark();
    const keys = await cluster.write('k'.repeat(200), 100, 'all');
    await cluster.takeOut('n4', 'leave');
    await cluster.scheduler.advance(3_000);
    expect(distinct((await cluster.read({ cursor })).keys)).toEqual(keys);
  });

  it('when the history that it began with is trimmed, until later changes are too', async () => {
    const cluster = await FeedCluster.withFeed(3, { changesMs: 10_000 });
    await cluster.write('old', 5, 'all');
    await cluster.scheduler.advance(8_000);
    const cursor = await cluster.mark({ history: true });
    const keys = await cluster.write('k', 5, 'all');
    await cluster.scheduler.advance(5_000);
    expect((await cluster.read({ cursor })).keys).toEqual(keys);
    await cluster.scheduler.advance(10_000);
    await expectGap(cluster, cursor);
  });

  it('after a whole rack died and was removed', async () => {
    const cluster = await FeedCluster.withFeed(7, {}, (one) => {
      one.locationOf = (name) => ({ host: name, dc: 'dc1', rack: `r${Number(name.slice(1)) % 3}` });
    });
    const cursor = await cluster.mark();
    const keys = await cluster.write('k', 30);
    for (const name of ['n4', 'n7']) await cluster.takeOut(name, 'remove');
    expect(distinct((await cluster.read({ cursor })).keys)).toEqual(keys);
  });
});

describe('a feed reports a gap', () => {
  it('when two of three replicas have lost their notes', async () => {
    const cluster = await FeedCluster.withFeed(3);
    const cursor = await cluster.mark();
    await cluster.write('k', 5);
    for (const name of ['n2', 'n3']) await restart(cluster, name, 'index');
    await expectGap(cluster, cursor);
  });

  it('when two nodes died, but not to a consumer that read in between', async () => {
    const cluster = await FeedCluster.withFeed(5);
    const cursor = await cluster.mark();
    const live = await cluster.follow();
    const keys = await cluster.write('k', 30);
    for (const name of ['n4', 'n5']) await cluster.takeOut(name, 'remove');
    await expectGap(cluster, cursor);
    await live.stop();
    expect(distinct(live.changes.map((one) => one.keyText()).sort())).toEqual(keys);
  });

  it('when a node dies that was the only replica while the consumer was away', async () => {
    const cluster = await FeedCluster.withFeed(4, { replication: { dc1: 1 } });
    const cursor = await cluster.mark();
    await cluster.write('k', 30);
    const change = { action: 'replicate', replication: { dc1: 3 }, ...SHOP } as const;
    await cluster.change('n1', change, { commit: true });
    await cluster.scheduler.advance(500);
    await cluster.planEnds();
    await cluster.takeOut('n4', 'remove');
    await expectGap(cluster, cursor);
  });

  it('when the only node is rolled back and writes as much again', async () => {
    const cluster = await FeedCluster.withFeed(1);
    const start = await cluster.mark();
    const image = cluster.machine('n1').disk.copy();
    await cluster.write('lost', 1);
    const { cursor } = await cluster.read({ cursor: start });
    cluster.kill('n1');
    cluster.addMachine('n1', image);
    await cluster.start('n1');
    for (const prefix of 'abc') await cluster.write(prefix, 1);
    await expectGap(cluster, cursor);
  });

  it('when the cursor is older than the history, unless nothing has changed since', async () => {
    const cluster = await FeedCluster.withFeed(3, { changesMs: 10_000 });
    const old = await cluster.mark();
    await cluster.write('k', 5, 'all');
    const cursor = await cluster.mark();
    await cluster.scheduler.advance(15_000);
    await expectGap(cluster, old);
    expect((await cluster.read({ cursor })).keys).toEqual([]);
  });

  it.each([
    ['during a snapshot that has outlasted the history', 10_000, 'KV_CHANGES_GAP'],
    ['during no snapshot that the history covers', 600_000, 'the last key'],
  ])('%s', async (_name, changesMs, end) => {
    const cluster = await FeedCluster.withFeed(3, { changesMs });
    await cluster.write('k', 600, 'all');
    const feed = cluster.kv.changes({ snapshot: true, ...SHOP });
    await cluster.run(feed.ready());
    await cluster.write('k', 5, 'all');
    const changes = feed[Symbol.asyncIterator]();
    const readSlowly = async (): Promise<string> => {
      for (let count = 0; count < 600; count++) {
        await cluster.run(changes.next());
        if (count === 0) await cluster.scheduler.advance(15_000);
      }
      return 'the last key';
    };
    expect(await readSlowly().catch((error: unknown) => expected(error).code)).toBe(end);
  });

  it('not after a long snapshot of a prefix whose keys have not changed', async () => {
    const cluster = await FeedCluster.withFeed(3, { changesMs: 25_000 });
    await cluster.write('k', 600, 'all');
    const feed = cluster.kv.changes({ snapshot: true, follow: false, prefix: 'k', ...SHOP });
    const pages = feed.pages();
    let count = 0;
    for (let next = await cluster.run(pages.next()); next.done !== true;) {
      count += next.value.changes.length;
      await cluster.write('other', 1, 'all');
      await cluster.scheduler.advance(11_000);
      next = await cluster.run(pages.next());
    }
    expect(count).toBe(600);
  });

  it('when the history has outgrown its bytes, which stay bounded', async () => {
    const cluster = await FeedCluster.withFeed(1, { changesBytes: 4096 });
    const cursor = await cluster.mark();
    for (const prefix of 'abcdefgh') await cluster.write(prefix, 50);
    await cluster.scheduler.advance(2_000);
    await expectGap(cluster, cursor);
    const { usage } = await cluster.run(cluster.kv.status());
    expect(usage?.namespaces.find(({ name }) => name === 'shop')?.feedBytes).toBeLessThanOrEqual(
      4096,
    );
    expect((await cluster.read({ history: true })).keys).toContain('h49');
  });

  it('when the feed was off for a while, or the namespace is a new one', async () => {
    const cluster = await FeedCluster.withFeed(1);
    const first = await cluster.mark();
    await cluster.alter(3_600_000);
    expect((await cluster.read({ cursor: first })).keys).toEqual([]);
    await cluster.alter('off');
    await expectGap(cluster, first);
    await cluster.alter(60_000);
    await expectGap(cluster, first);
    const cursor = await cluster.mark();
    await cluster.order({ action: 'drop', name: 'shop' });
    const feed = cluster.kv.changes({ cursor, ...SHOP });
    expect((await cluster.failure(collect(feed))).code).toBe('KV_NAMESPACE_UNKNOWN');
    await cluster.create({});
    await expectGap(cluster, cursor);
  });
});

it('a feed without a quorum says so instead of claiming that it has caught up', async () => {
  const cluster = await FeedCluster.withFeed(3);
  const cursor = await cluster.mark();
  for (const name of ['n2', 'n3']) await cluster.lose(name);
  for (const options of [{ cursor }, {}]) {
    const feed = cluster.kv.changes({ follow: false, ...SHOP, ...options });
    expect((await cluster.failure(collect(feed))).code).toBe('KV_UNAVAILABLE');
  }
});
