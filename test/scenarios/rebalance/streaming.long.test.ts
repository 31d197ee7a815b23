import { describe, expect, it } from 'vitest';
import { ChangingCluster, KEYS } from '../../support/cluster/changing-cluster.js';
import { fill, heldBytes, limit, slotKeys, StreamCounter } from './streaming-cluster.js';

const KIB = 1024;

async function joining(size: number, keys: readonly string[]) {
  const counter = new StreamCounter();
  const cluster = await ChangingCluster.of(size, 1, (one) => {
    one.observer = counter;
  });
  await fill(cluster, keys);
  await cluster.join('new');
  return { cluster, counter };
}

describe('a join that is killed ten times', () => {
  it.each([
    { victims: ['new'], slots: 1, count: 1_000 },
    { victims: ['new'], slots: 4, count: 300 },
    { victims: ['n1', 'n2', 'n3'], slots: 4, count: 300 },
  ])(
    'copies little twice if $victims die, with $slots slots',
    async ({ victims, slots, count }) => {
      const keys = slotKeys(slots, count);
      const { cluster, counter } = await joining(3, keys);
      await limit(cluster, 256 * KIB);
      await cluster.change('n1', { action: 'commit' });
      const written: string[] = [];
      for (let round = 0; round < 10; round++) {
        const before = counter.bytesTo('new');
        await cluster.until(() => counter.bytesTo('new') > before + 500 * KIB);
        const victim = victims[round % victims.length]!;
        cluster.kill(victim);
        for (let slot = 0; slot < slots; slot++) {
          written.push(`{t${slot}}live${round}`);
          await cluster.put(victim === 'n1' ? 'n2' : 'n1', `{t${slot}}live${round}`, 'x');
        }
        await cluster.start(victim);
      }
      await limit(cluster);
      await cluster.planEnds();
      const own = [...KEYS, ...keys, ...written].filter((key) =>
        cluster.replicas('n1', key).includes('new'),
      );
      expect(cluster.keysOn('new')).toEqual(own.sort());
      const ratio = counter.bytesTo('new') / heldBytes(cluster, 'new');

      expect(ratio).toBeLessThan(1.3);
    },
  );
});

describe('a join', () => {
  it('reads one large slot from all of its owners', async () => {
    const { cluster, counter } = await joining(3, slotKeys(1, 1_000));
    await cluster.change('n1', { action: 'commit' });
    await cluster.planEnds();
    const sources = [...counter.sourcesOf('new').values()];
    expect(sources.filter((bytes) => bytes > counter.bytesTo('new') / 6)).toHaveLength(3);
  });

  it('gives the whole stream limit to a single range', async () => {
    const { cluster, counter } = await joining(3, slotKeys(1, 600));
    await limit(cluster, 512 * KIB);
    await cluster.change('n1', { action: 'commit' });
    await cluster.until(() => counter.bytesTo('new') > 100 * KIB);
    const before = counter.bytesTo('new');
    await cluster.scheduler.advance(8_000);
    expect((counter.bytesTo('new') - before) / (8 * 512 * KIB)).toBeCloseTo(1, 1);
  });

  it('asks only the gaining node for progress', async () => {
    const { cluster, counter } = await joining(6, slotKeys(12, 20));
    await limit(cluster, 64 * KIB);
    await cluster.change('n1', { action: 'commit' });
    counter.reports.clear();
    await cluster.planEnds();
    // Two nodes ask each owner once for its size.
    const polled = [...counter.reports].filter(([, count]) => count > 2);
    expect(polled.map(([name]) => name)).toEqual(['new']);
  });
});
