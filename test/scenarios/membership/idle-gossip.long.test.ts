import { describe, expect, it } from 'vitest';
import { FACT } from '../../../src/node/membership/fact-names.js';
import { GossipCluster } from '../../support/membership/gossip-cluster.js';

const SEEDS = 6;
const IDLE_MS = 10_000;
const UPDATES = 4;

/** Mean figures of idle clusters whose digests carry tags, or do not. */
async function measured(size: number, hasTags: boolean) {
  const mean = { requests: 0, newsMs: 0, downMs: 0 };
  for (let seed = 1; seed <= SEEDS; seed++) {
    const cluster = new GossipCluster(size, seed);
    cluster.hasTags = hasTags;
    for (let i = 1; i <= size; i++) {
      cluster.start(`n${i}`);
      await cluster.scheduler.advance((seed * i * 379) % (2_000 / size));
    }
    await cluster.scheduler.advance(IDLE_MS);
    const before = cluster.requests;
    await cluster.scheduler.advance(IDLE_MS + 83 * seed);
    mean.requests += (cluster.requests - before) / SEEDS;
    const name = `n${1 + (seed % size)}`;
    for (let epoch = 2; epoch < 2 + UPDATES; epoch++) {
      cluster.node(name).membership.setFact(FACT.epoch, String(epoch));
      const isKnown = () => cluster.others(name).every((one) => one.epochsSeen.includes(epoch));
      const newsMs = await cluster.until(isKnown, 4_000);
      mean.newsMs += newsMs / SEEDS / UPDATES;
      await cluster.scheduler.advance(5_250 - newsMs);
    }
    expect(cluster.eventsWith('suspected')).toEqual([]);
    cluster.kill(name);
    mean.downMs += (await cluster.until(() => cluster.allSee('down', [name]), 10_000)) / SEEDS;
  }
  return mean;
}

describe('an idle cluster', () => {
  it.each([3, 12])(
    'of %i needs half the requests with tags in its digests, and is as quick with news and deaths',
    async (size) => {
      const [plain, tagged] = [await measured(size, false), await measured(size, true)];
      expect(tagged.requests / plain.requests).toBeLessThan(0.55);
      expect(tagged.newsMs).toBeLessThan(1.05 * plain.newsMs);
      expect(tagged.downMs).toBeLessThan(1.03 * plain.downMs);
    },
  );

  it('marks a node down that still sends but receives nothing', async () => {
    const cluster = await GossipCluster.started(5);
    await cluster.scheduler.advance(IDLE_MS);
    for (const { name } of cluster.others('n2')) cluster.network.cut(name, 'n2');
    await cluster.until(() => cluster.allSee('down', ['n2']), 10_000);
  });
});
