import { expect, it } from 'vitest';
import { sizedNamespaces } from '../../../src/cli/namespace/namespace-sizes.js';
import { PARTIAL_MARK, PARTIAL_MARK_STALE_MS } from '../../../src/core/feed/mirror-marks.js';
import { FeedCluster, SHOP } from '../../support/feed/feed-cluster.js';
import { collect } from '../../support/scan/scan-cluster.js';

const MARK = `${PARTIAL_MARK} 1/1`;

it.each(['serial', 'lww'] as const)(
  'no scan or feed shows a partial mark in %s mode',
  async (mode) => {
    const cluster = await FeedCluster.withFeed(1, { mode });
    const { kv } = cluster;
    const cursor = await cluster.mark();
    await cluster.run(kv.put(MARK, '', SHOP));
    const keys = await cluster.write('k', 2);
    expect((await cluster.run(collect(kv.scan(SHOP)))).map((one) => one.keyText()).sort()).toEqual(
      keys,
    );
    expect([...new Set((await cluster.read({ cursor })).keys)]).toEqual(keys);
    expect(await cluster.run(kv.scan({ prefix: PARTIAL_MARK, ...SHOP }).count())).toBe(1);
  },
);

it('a marked namespace is shown as a partial copy, and raises an alert once its mirror has stopped', async () => {
  const cluster = await FeedCluster.withFeed(3, { mode: 'serial' });
  const look = async (afterMs: number) => {
    await cluster.scheduler.advance(afterMs);
    const { namespaces } = await cluster.run(sizedNamespaces(cluster.kv));
    const { alerts } = await cluster.run(cluster.kv.status());
    return {
      partial: namespaces.filter((one) => one.partialCopy).map(({ name }) => name),
      alerts: alerts.filter(({ code }) => code === 'KV_COPY_PARTIAL').length,
    };
  };
  await cluster.run(cluster.kv.put(MARK, '', SHOP));
  expect(await look(3_000)).toEqual({ partial: ['shop'], alerts: 0 });
  expect(await look(PARTIAL_MARK_STALE_MS)).toEqual({ partial: ['shop'], alerts: 1 });
  // This replica keeps the mark.
  await cluster.lose('n3');
  await cluster.run(cluster.kv.delete(MARK, SHOP));
  await cluster.run(cluster.start('n3'));
  expect(await look(5_000)).toEqual({ partial: [], alerts: 0 });
});
