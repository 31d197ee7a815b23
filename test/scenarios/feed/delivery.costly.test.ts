import { describe, expect, it } from 'vitest';
import { tokenOf } from '../../../src/core/ring/token.js';
import { SCAN_LIMITS } from '../../../src/core/scan/scan-limits.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { NOTE_ENTRIES } from '../../../src/store/feed/note-format.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { FeedCluster, SHOP } from '../../support/feed/feed-cluster.js';
import { collect } from '../../support/scan/scan-cluster.js';

describe.each(['lww', 'serial', 'siblings'] as const)(
  'the feed of a namespace in %s mode',
  (mode) => {
    it('delivers each put, delete and expiry once, though three replicas note it', async () => {
      const cluster = await FeedCluster.withFeed(4, { mode });
      const { kv } = cluster;
      const live = await cluster.follow();
      const seen = (): readonly string[] =>
        live.changes.map((one) => `${one.keyText()} ${one.text() ?? 'deleted'}`);
      const step = async (write: Promise<unknown>): Promise<void> => {
        await cluster.run(write);
        await cluster.scheduler.advance(100);
      };
      await step(kv.put('a', '1', SHOP));
      await step(kv.put('b', '2', { ttlMs: 5_000, ...SHOP }));
      await step(kv.delete('a', { context: live.changes[0]?.context, ...SHOP }));
      expect(seen()).toEqual(['a 1', 'b 2', 'a deleted']);
      expect(live.changes[1]?.expiresAtMs).toBeDefined();
      await cluster.scheduler.advance(40_000);
      expect(seen().slice(3)).toEqual(['b deleted']);
      await live.stop();
    });

    it('has every acknowledged write when it says that it has caught up', async () => {
      const cluster = await FeedCluster.withFeed(3, { mode });
      let cursor: string | undefined = await cluster.mark();
      for (const round of 'abc') {
        const keys = await cluster.write(round, 5);
        const read = await cluster.read({ cursor });
        expect(read.keys.filter((key) => key.startsWith(round))).toEqual(keys);
        cursor = read.cursor;
      }
    });

    it('leaves an expired value out of a snapshot for good, even if the clocks then go back', async () => {
      const cluster = await FeedCluster.withFeed(3, { mode });
      const stepClocks = async (byMs: number): Promise<void> => {
        for (const { clock } of cluster.machines()) clock.jump(byMs);
        await cluster.scheduler.advance(20_000);
      };
      await stepClocks(3_600_000);
      await cluster.run(cluster.kv.put('k', 'v', { ttlMs: 1_000, ...SHOP }));
      await cluster.scheduler.advance(2_000);
      const { changes } = await cluster.read({ snapshot: true });
      // A serial read writes a tombstone, which the feed then delivers.
      expect(changes.filter(({ deleted }) => !deleted)).toEqual([]);
      await stepClocks(-3_600_000);
      expect((await cluster.run(cluster.kv.get('k', SHOP))).found).toBe(false);
    });

    it('sends all keys first with a snapshot, and then what changed since it began', async () => {
      const cluster = await FeedCluster.withFeed(3, { mode });
      const old = await cluster.write('old', 100);
      await cluster.scheduler.advance(100);
      const cursor = await cluster.mark({ snapshot: true });
      const added = await cluster.write('new', 3);
      const { changes } = await cluster.read({ cursor });
      const keys = changes.map((one) => one.keyText());
      expect([keys.slice(0, 103).sort(), keys.slice(103).sort()]).toEqual([
        [...added, ...old],
        added,
      ]);
    });
  },
);

describe('a feed', () => {
  it('waits while the clock of its only node is wrong', async () => {
    const cluster = await FeedCluster.withFeed(3);
    const codes = new Set<string>();
    const cursor = await cluster.mark();
    const feed = cluster
      .via('n1')
      .changes({ cursor, onRetry: ({ code }) => codes.add(code), ...SHOP });
    cluster.machine('n1').clock.jump(60_000);
    const first = feed[Symbol.asyncIterator]().next();
    await cluster.scheduler.advance(2_000);
    cluster.machine('n1').clock.jump(-60_000);
    await cluster.write('k', 1);
    expect((await cluster.run(first)).value?.keyText()).toBe('k0');
    expect([...codes]).toEqual(['KV_CLOCK_SKEW']);
  });

  it('has the siblings of a key, and the delete of one of them', async () => {
    const cluster = await FeedCluster.withFeed(3, { mode: 'siblings' });
    const live = await cluster.follow();
    const { context } = await cluster.run(cluster.kv.put('k', 'first', SHOP));
    await cluster.run(cluster.kv.put('k', 'second', SHOP));
    await cluster.until(() => live.changes.at(-1)?.siblings?.length === 2);
    await cluster.run(cluster.kv.delete('k', { context, ...SHOP }));
    await cluster.until(() => live.changes.at(-1)?.siblings?.length === 1);
    expect(live.changes.at(-1)?.text()).toBe('second');
  });

  it('delivers a write that only one replica has, after it has made it visible to a quorum', async () => {
    const cluster = await FeedCluster.withFeed(3);
    const cursor = await cluster.mark();
    cluster.isolate('n3');
    await cluster.execute('n3', { kind: 'put', key: 'k', value: 'v', level: 'one', ...SHOP });
    cluster.at('n3').node.hints.stop();
    cluster.network.healAll();
    await cluster.scheduler.advance(1_000);
    const feed = cluster.via('n1').changes({ cursor, follow: false, ...SHOP });
    expect((await cluster.run(collect(feed))).map((one) => one.text())).toEqual(['v']);
    await cluster.lose('n3');
    expect((await cluster.run(cluster.kv.get('k', SHOP))).text()).toBe('v');
  });

  it('has a write in its snapshot that only a local quorum has, if that is the default level', async () => {
    const spec = { defaultLevel: 'local-quorum', replication: { dc1: 3, dc2: 3 } } as const;
    const cluster = await FeedCluster.withFeed(6, spec, (one) => {
      one.locationOf = (host) => ({ host, rack: host, dc: host < 'n4' ? 'dc1' : 'dc2' });
    });
    const writers = ['n5', 'n6'];
    for (const from of writers)
      for (const to of ['n1', 'n2', 'n3', 'n4']) cluster.network.cut(from, to);
    const keys = Array.from({ length: 8 }, (_, i) => `k${i}`);
    for (const name of writers) cluster.at(name).node.hints.stop();
    await cluster.run(
      cluster.via('n5').putMany(
        keys.map((key) => [key, 'v']),
        SHOP,
      ),
    );
    // The writes that wait on the links must fail before these heal.
    for (const name of ['n1', 'n2', 'n3', 'n4']) cluster.kill(name);
    cluster.network.healAll();
    await cluster.run(
      Promise.all(['n1', 'n2', 'n3', 'n4'].map((name) => cluster.launch(name).up())),
    );
    await cluster.scheduler.advance(1_000);
    const feed = cluster.via('n1').changes({ snapshot: true, follow: false, ...SHOP });
    expect(new Set((await cluster.run(collect(feed))).map((one) => one.keyText()))).toEqual(
      new Set(keys),
    );
  });

  it('repeats nothing in a backlog of many pages, and merges the changes of one key', async () => {
    const cluster = await FeedCluster.withFeed(4);
    const cursor = await cluster.mark();
    await cluster.write('k', 20);
    const keys = await cluster.write('k', 2_500);
    expect((await cluster.read({ cursor })).keys).toEqual(keys);
  });

  it('loses nothing when a loop ends at any change and resumes from its cursor', async () => {
    const cluster = await FeedCluster.withFeed(3);
    const cursor = await cluster.mark();
    const keys = await cluster.write('k', 30);
    const { changes } = await cluster.read({ cursor });
    for (const at of [0, 7, 29]) {
      const rest = await cluster.read({ cursor: changes[at]?.cursor });
      const before = changes.slice(0, at + 1).map((one) => one.keyText());
      expect([...new Set([...before, ...rest.keys])].sort()).toEqual(keys);
    }
  });

  it('sends a page again whose response was lost', async () => {
    const cluster = await FeedCluster.withFeed(3);
    const { node } = cluster.at('n1');
    const request = {
      prefix: new Uint8Array(0),
      worker: 0,
      workers: 0,
      start: '',
      follow: true,
      continues: true,
      ...SHOP,
    };
    const { cursor } = await cluster.run(node.changes({ cursor: '', ...request }, 5_000));
    await cluster.write('k', 1);
    for (let times = 0; times < 2; times++)
      expect((await cluster.run(node.changes({ cursor, ...request }, 5_000))).changes).toHaveLength(
        1,
      );
  });

  it('keeps pages of large values within the bounds of a message', async () => {
    const cluster = await FeedCluster.withFeed(1);
    const cursor = await cluster.mark();
    await cluster.write('small', 40);
    for (let i = 0; i < 8; i++)
      await cluster.run(cluster.kv.put(`k${i}`, new Uint8Array(700_000), SHOP));
    for (const start of [{ cursor }, { snapshot: true }]) {
      const pages = await cluster.run(
        collect(cluster.kv.changes({ follow: false, ...SHOP, ...start }).pages()),
      );
      const sizes = pages.map(({ changes }) =>
        changes.reduce((sum, { value }) => sum + (value?.length ?? 0), 0),
      );
      expect(Math.max(...sizes)).toBeLessThanOrEqual(2 * SCAN_LIMITS.pageBytes);
      expect(pages.flatMap(({ changes }) => changes)).toHaveLength(48);
    }
  });

  it('divides the keys among workers, and filters by prefix', async () => {
    const cluster = await FeedCluster.withFeed(3);
    const keys = await cluster.write('a', 60, 'all');
    await cluster.write('b', 10, 'all');
    for (const start of [{ history: true }, { snapshot: true }])
      for (const index of [1, 2, 3]) {
        const own = keys.filter(
          (key) => Math.floor((3 * tokenOf(utf8Encode(key))) / 2 ** 32) === index - 1,
        );
        expect(
          (await cluster.read({ prefix: 'a', worker: { index, count: 3 }, ...start })).keys,
        ).toEqual(own);
      }
  });

  it('refuses a cursor of another filter or namespace, and a namespace whose feed is off', async () => {
    const cluster = await FeedCluster.withFeed(1);
    const cursor = await cluster.mark();
    const codeOf = async (options: object): Promise<string> =>
      (await cluster.failure(collect(cluster.kv.changes({ ...SHOP, ...options })))).code;
    expect(await codeOf({ cursor, prefix: 'a' })).toBe('KV_USAGE');
    expect(await codeOf({ cursor, worker: { index: 1, count: 2 } })).toBe('KV_USAGE');
    expect(await codeOf({ cursor, namespace: 'default' })).toBe('KV_USAGE');
    expect(await codeOf({ namespace: 'default' })).toBe('KV_CHANGES_OFF');
    expect(() => cluster.kv.changes({ cursor: cursor.slice(1) })).toThrow(/damaged/);
    expect(() => cluster.kv.changes({ worker: { index: 0, count: 2 } })).toThrow(TypeError);
  });

  it('stores nothing while it is off, and shows its size while it is on', async () => {
    const cluster = await FeedCluster.withFeed(3, { changesMs: undefined });
    const stored = (): number =>
      cluster.machine('n1').disk.rawKeys(SHARD_FOLDER, NOTE_ENTRIES).length;
    await cluster.write('k', 10, 'all');
    expect(stored()).toBe(0);
    await cluster.alter(60_000);
    await cluster.write('k', 10, 'all');
    expect(stored()).toBeGreaterThan(1);
    await cluster.scheduler.advance(2_000);
    const { usage } = await cluster.run(cluster.kv.status());
    expect(usage?.namespaces.find(({ name }) => name === 'shop')?.feedBytes).toBeGreaterThan(
      3 * 10 * 18,
    );
    await cluster.alter('off');
    await cluster.until(() => stored() === 0);
  });
});
