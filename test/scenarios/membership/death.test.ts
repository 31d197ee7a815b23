import { describe, expect, it } from 'vitest';
import { GossipCluster } from '../../support/membership/gossip-cluster.js';

describe('a node that dies', () => {
  for (const size of [3, 20]) {
    it(`is marked down everywhere within 10 s in a cluster of ${size}, with the reason in an event`, async () => {
      for (const seed of size === 3 ? [1, 2, 3, 4] : [5]) {
        const cluster = await GossipCluster.started(size, seed);
        await cluster.scheduler.advance(10_000 + seed * 137);
        cluster.kill('n2');
        await cluster.until(() => cluster.allSee('down', ['n2']), 10_000);
        const deaths = cluster.eventsWith('down:');
        expect(deaths).toHaveLength(size - 1);
        for (const death of deaths)
          expect(death).toMatch(
            /^n\d+: bad n2 down: silent \d\.\d s, no reply to [3-9] probe rounds$/,
          );
        expect(cluster.eventsWith('n2 suspected (phi ')).toHaveLength(size - 1);
        for (const node of cluster.living())
          expect(node.metrics.value('kv_gossip_deaths_total')).toBe(1);
      }
    });
  }

  it('is marked down within 10 s even if its connections are not reset', async () => {
    const cluster = await GossipCluster.started(5, 7);
    await cluster.scheduler.advance(10_000);
    for (const { name } of cluster.others('n2')) {
      cluster.network.cut('n2', name);
      cluster.network.cut(name, 'n2');
    }
    cluster.node('n2').process.kill();
    cluster.nodes.delete('n2');
    await cluster.until(() => cluster.allSee('down', ['n2']), 10_000);
  });

  it('is marked up with its new boot number within seconds of a restart', async () => {
    const cluster = await GossipCluster.started(3, 5);
    cluster.kill('n3');
    await cluster.until(() => cluster.allSee('down', ['n3']), 10_000);
    await cluster.scheduler.advance(60_000);
    cluster.start('n3', { boot: 2 });
    expect(cluster.sees('n3', 'n1')).toBe('suspect');
    await cluster.until(() => cluster.allSee('up'), 5_000);
    expect(cluster.node('n1').events.slice(-2)).toEqual([
      'info n3 restarted (boot 2)',
      expect.stringMatching(/^info n3 up again after \d+[ms](\d+s)?$/),
    ]);
    const n3 = cluster.node('n1').peersSeen.filter((seen) => seen.nodeId.endsWith('3'));
    expect(n3.map((seen) => seen.boot)).toEqual([1, 2]);
  });

  it('does not delay gossip between the other nodes while it hangs', async () => {
    const cluster = await GossipCluster.started(5, 3);
    await cluster.scheduler.advance(10_000);
    const before = cluster.node('n1').membership.round();
    cluster.node('n2').process.pause();
    await cluster.scheduler.advance(60_000);
    const rounds = cluster.node('n1').membership.round() - before;
    expect(rounds).toBeGreaterThan(57);
    for (const node of cluster.others('n2'))
      for (const name of ['n1', 'n3', 'n4', 'n5'])
        if (name !== node.name) expect(cluster.sees(node.name, name)).toBe('up');
  });

  it('gets one exchange at a time, so exchanges do not pile up', async () => {
    const cluster = await GossipCluster.started(2, 3);
    cluster.node('n2').process.pause();
    await cluster.scheduler.advance(60_000);
    // n1 picks its only peer every round, and each exchange times out after 2 s.
    const failed = cluster.node('n1').metrics.value('kv_gossip_exchanges_failed_total');
    expect(failed).toBeGreaterThan(15);
    expect(failed).toBeLessThanOrEqual(31);
  });
});

describe('the gossip interval', () => {
  async function startedWith(intervals: readonly number[]): Promise<GossipCluster> {
    const cluster = new GossipCluster(intervals.length);
    for (const [i, intervalMs] of intervals.entries()) cluster.start(`n${i + 1}`, { intervalMs });
    await cluster.scheduler.advance(20 * Math.max(...intervals));
    return cluster;
  }

  it.each([100, 5000])(
    'of %i ms scales the rounds and the time until a node is down',
    async (ms) => {
      const cluster = await startedWith([ms, ms, ms]);
      expect(cluster.node('n1').membership.round()).toBeCloseTo(20, -1);
      expect(cluster.eventsWith('suspected')).toEqual([]);
      cluster.kill('n2');
      await cluster.scheduler.advance(4.5 * ms);
      expect(cluster.eventsWith('down:')).toEqual([]);
      await cluster.scheduler.advance(4 * ms);
      expect(cluster.allSee('down', ['n2'])).toBe(true);
    },
  );

  it('can differ during a rolling change without a live node being marked down', async () => {
    const cluster = await startedWith([100, 5000, 5000]);
    expect(cluster.eventsWith('down:')).toEqual([]);
  });
});
