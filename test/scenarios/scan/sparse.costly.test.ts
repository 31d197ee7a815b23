import { beforeAll, describe, expect, it } from 'vitest';
import { MemoryListener } from '../../support/redis/memory-client.js';
import { keysOf, ScanCluster } from '../../support/scan/scan-cluster.js';

const NODES = 12;
const KEYS = keysOf(40);

describe('a small namespace on more nodes than a page plans for', () => {
  let cluster: ScanCluster;

  async function counted<T>(work: () => Promise<T>) {
    const pages = (): number => cluster.at('n1').metrics.value('kv_scan_pages_total');
    const before = { pages: pages(), requests: cluster.sent.length };
    const result = await work();
    return {
      result,
      pages: pages() - before.pages,
      requests: cluster.sent.length - before.requests,
    };
  }

  beforeAll(async () => {
    cluster = await ScanCluster.of(NODES, 1, (one) => {
      one.startOptions = { ...one.startOptions, vnodes: 32 };
    });
    await cluster.fill(KEYS);
  });

  it.each(['one', 'quorum', 'all'] as const)('takes one page at level %s', async (level) => {
    const { requests, ...rest } = await counted(() => cluster.keys('n1', { level }));
    expect(rest).toEqual({ result: KEYS, pages: 1 });
    expect(requests).toBeLessThan(NODES + 8);
  });

  it('keeps its order in short pages, whose cursors work on any node', async () => {
    expect(await cluster.keys('n1', { pageSize: 3 })).toEqual(KEYS);
    const [first] = await cluster.pages('n1', { pageSize: 35 });
    const rest = await cluster.keys('n2', { cursor: first?.cursor });
    expect(rest).toEqual(KEYS.slice(first?.entries.length));
  });

  it('takes one page for the Redis commands on a whole database', async () => {
    const client = new MemoryListener(cluster, 'n1').connect();
    await client.pipeline(KEYS.map((key) => `SET ${key} 1`));
    await cluster.scheduler.advance(1_000);
    const { requests, ...rest } = await counted(() => client.pipeline(['DBSIZE', 'KEYS *']));
    expect(rest).toEqual({ result: [KEYS.length, KEYS], pages: 2 });
    expect(requests).toBeLessThan(2 * 3 * (NODES + 8));
    // A flush reads one page to cut the clocks, one to fix its time, one to delete, and one to see that nothing old is left.
    expect(await counted(() => client.call('FLUSHDB'))).toMatchObject({ result: '+OK', pages: 4 });
    expect(await client.call('DBSIZE')).toBe(0);
  });

  it('hides the keys whose delete a replica missed', async () => {
    const deleted = keysOf(40, 'deleted');
    await cluster.fill(deleted);
    cluster.deaf = 'n2';
    await cluster.run(cluster.via('n1').deleteMany(deleted));
    expect(await cluster.keys('n2')).toEqual(KEYS);
    cluster.deaf = undefined;
  });

  it('is complete in every step of a join', async () => {
    await cluster.join('n13');
    await cluster.change('n1', { action: 'commit' });
    for (const step of ['write-both', 'read-new']) {
      await cluster.stepped('n1', step);
      expect(await cluster.keys('n1')).toEqual(KEYS);
    }
    await cluster.planEnds();
  });

  it('does without a paused node, unless the level needs it', async () => {
    cluster.at('n3').process.pause();
    const { result, pages } = await counted(() => cluster.keys('n1'));
    expect(result).toEqual(KEYS);
    expect(pages).toBeLessThan(4);
    cluster.kill('n3');
    await expect(cluster.keys('n1', { level: 'all' })).rejects.toMatchObject({
      code: 'KV_UNAVAILABLE',
    });
  });
});
