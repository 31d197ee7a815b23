import { describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import type { ScanOptions } from '../../../src/client/scan.js';
import { DATA_PREFIX } from '../../../src/core/version/data-key.js';
import { Store } from '../../../src/store/store.js';
import { MemoryListener } from '../../support/redis/memory-client.js';
import { numbered, STORIES } from '../../support/scan/deleted-keys.js';
import { collect, ScanCluster } from '../../support/scan/scan-cluster.js';
import { inMethod } from '../../support/sim/find-violation.js';

const DEAD = 600;
const MODES = ['lww', 'siblings', 'serial'] as const;

/** Returns the records that all stores read during some work, and the bytes of the pages that they send. */
async function costOf(cluster: ScanCluster, work: () => Promise<unknown>) {
  let records = 0;
  const stopCounting = inMethod(
    Store.prototype,
    'scanHeads',
    (scanHeads) =>
      async function* (this: Store, range) {
        for await (const entry of scanHeads.call(this, range)) {
          if (entry.key[0] === DATA_PREFIX) records += 1;
          yield entry;
        }
      },
  )();
  cluster.sent.length = 0;
  await work().finally(stopCounting);
  return { records, bytes: cluster.sent.reduce((sum, { bytes }) => sum + bytes, 0) };
}

async function inMode(mode: (typeof MODES)[number]) {
  const cluster = await ScanCluster.of(3);
  const { namespace } = await cluster.addNamespace({
    mode,
    defaultLevel: mode === 'serial' ? mode : 'quorum',
  });
  const kv: KvClient = cluster.via('n1');
  const put = (keys: readonly string[], ttlMs?: number) =>
    cluster.run(
      kv.putMany(
        keys.map((key) => [key, 'v']),
        { namespace, ttlMs },
      ),
    );
  const remove = (keys: readonly string[]) =>
    cluster.run(
      Promise.all(
        keys.map(async (key) => {
          const { context } = mode === 'siblings' ? await kv.get(key, { namespace }) : {};
          await kv.delete(key, { namespace, context });
        }),
      ),
    );
  const keys = (options: ScanOptions) => cluster.keys('n1', { namespace, ...options });
  return { cluster, put, remove, keys };
}

describe.each(MODES)('in mode %s', (mode) => {
  it.each(['deleted', 'expired'])(
    'a scan neither reads nor sends the %s keys again',
    async (how) => {
      const { cluster, put, remove, keys } = await inMode(mode);
      const live = numbered(3, '{t}m');
      const dead = [...numbered(DEAD / 2, '{t}a'), ...numbered(DEAD / 2, '{t}z')];
      await put(live);
      await put(dead, how === 'expired' ? 1_000 : undefined);
      if (how === 'deleted') await remove(dead);
      await cluster.scheduler.advance(3_000);
      for (const options of [{ tag: 't' }, { tag: 't', reverse: true }, { keysOnly: true }]) {
        expect(await keys(options)).toEqual('reverse' in options ? live.toReversed() : live);
        const { records, bytes } = await costOf(cluster, () => keys(options));
        expect([records < DEAD / 8, bytes < 500]).toEqual([true, true]);
      }
    },
  );
});

it('the top ten stay cheap and right while the leaderboard changes', async () => {
  const { cluster, put, remove, keys } = await inMode('serial');
  const all = numbered(DEAD + 10);
  await put(all);
  await remove(all.slice(0, DEAD));
  let live = all.slice(DEAD);
  await keys({ tag: 't', limit: 10 });
  for (let round = 1; round <= 20; round++) {
    const [gone, risen] = [live[round % 10]!, `${all[(round * 131) % DEAD]!}.${round}`];
    await remove([gone]);
    await put([risen]);
    live = [...live.filter((key) => key !== gone), risen].sort();
    const { records } = await costOf(cluster, async () => {
      expect(await keys({ tag: 't', limit: 10, snapshot: true })).toEqual(live);
    });
    expect(records).toBeLessThan(DEAD);
  }
});

it('the Redis commands on a hash do not read its deleted fields again', async () => {
  const cluster = await ScanCluster.of(3);
  const client = new MemoryListener(cluster, 'n1').connect();
  const fields = numbered(DEAD, 'f');
  await client.pipeline([`HSET h z 1 ${fields.join(' 1 ')} 1`, `HDEL h ${fields.join(' ')}`]);
  const read = () => client.pipeline(['HKEYS h', 'HLEN h', 'KEYS *']);
  expect(await read()).toEqual([['z'], 1, ['h']]);
  expect((await costOf(cluster, read)).records).toBeLessThan(DEAD / 2);
});

it.each(Object.entries(STORIES))('a scan shows exactly the live keys: %s', async (_, story) => {
  const { shown, live } = await story();
  expect(shown).toEqual(live);
});

it('a replica that sends its tombstones, as release 0.10.0 does, takes part', async () => {
  const cluster = await ScanCluster.of(2);
  await cluster.fill(['a', 'b', 'c']);
  for (const [name, deaf, key] of [
    ['n1', 'n2', 'a'],
    ['n2', 'n1', 'b'],
  ] as const) {
    cluster.deaf = deaf;
    await cluster.run(cluster.via(name).delete(key, { level: 'one' }));
  }
  cluster.beforePage = async (body) => {
    expect(body.keys).toBeUndefined();
    Object.assign(body, { liveAtMs: undefined });
  };
  expect(await cluster.keys('n1')).toEqual(['c']);
});

it('a scan fails rather than show a value whose tombstone in a known run is corrupt', async () => {
  const cluster = await ScanCluster.of(2);
  const keys = numbered(40);
  await cluster.fill([keys[20]!]);
  cluster.deaf = 'n1';
  await cluster.run(cluster.via('n2').deleteMany(keys, { level: 'one' }));
  expect(await cluster.keys('n1')).toEqual([]);
  cluster.damage('n2', keys[20]!, (record) => record.map((byte) => byte ^ 1));
  const failure = await cluster.failure(collect(cluster.via('n1').scan({ timeoutMs: 200 })));
  expect(failure.code).toBe('KV_CORRUPT');
});
