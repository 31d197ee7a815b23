import { describe, expect, it } from 'vitest';
import { MARK_PREFIX } from '../../../src/core/feed/mirror-marks.js';
import { pause } from '../../../src/env/pause.js';
import { faultyLinks } from '../../support/cluster/link-faults.js';
import { FeedCluster, SHOP } from '../../support/feed/feed-cluster.js';
import { collect } from '../../support/scan/scan-cluster.js';

const KEPT = { changesMs: 10_000 };

describe('the cursor of the last change outlasts a quiet time', () => {
  it.each(['lww', 'siblings', 'serial'] as const)('after expiries in mode %s', async (mode) => {
    const cluster = await FeedCluster.withFeed(3, { mode, ...KEPT });
    const live = await cluster.follow({ snapshot: true });
    for (const key of 'abc') await cluster.run(cluster.kv.put(key, 'v', { ttlMs: 300, ...SHOP }));
    await cluster.until(() => live.changes.filter(({ deleted }) => deleted).length === 3, 120_000);
    await live.stop();
    await cluster.scheduler.advance(60_000);
    await cluster.write('new', 1);
    await cluster.scheduler.advance(2_000);
    const cursor = live.changes.at(-1)?.cursor;
    const { changes } = await cluster.read({ cursor });
    expect(changes.filter(({ deleted }) => !deleted).map((one) => one.keyText())).toEqual(['new0']);
    // They go with the next write, which that cursor has really missed.
    await cluster.scheduler.advance(15_000);
    expect((await cluster.read({ history: true })).keys).toEqual([]);
    const late = collect(cluster.kv.changes({ cursor, follow: false, ...SHOP }));
    expect((await cluster.failure(late)).code).toBe('KV_CHANGES_GAP');
  });

  it('after a put whose other notes arrive a moment later', async () => {
    const slowNotes = faultyLinks((link, run) => ({
      repair: (request, ms) => link.repair(request, ms).finally(() => pause(run.process, 10)),
    }));
    const cluster = await FeedCluster.withFeed(3, KEPT, slowNotes);
    const live = await cluster.follow();
    await cluster.scheduler.advance(1_000);
    await cluster.write('k', 1);
    await cluster.scheduler.advance(15_000);
    await live.stop();
    expect(live.changes).toHaveLength(1);
    expect((await cluster.read({ cursor: live.changes[0]?.cursor })).keys).toEqual([]);
  });

  it('in which a mirror renews its marks', async () => {
    const cluster = await FeedCluster.withFeed(1, KEPT);
    const cursor = await cluster.mark();
    await cluster.run(cluster.kv.delete(`${MARK_PREFIX}begun`, SHOP));
    await cluster.scheduler.advance(30_000);
    expect((await cluster.read({ cursor })).keys).toEqual([]);
  });

  it('after a node has handed its notes over', async () => {
    const cluster = await FeedCluster.withFeed(4, { changesMs: 30_000 });
    await cluster.write('k', 20, 'all');
    const cursor = await cluster.mark();
    await cluster.takeOut('n4', 'leave');
    await cluster.scheduler.advance(40_000);
    expect((await cluster.read({ cursor })).keys).toEqual([]);
  });
});

it('three of six nodes leave a full feed without a gap, and its size returns', async () => {
  const changesBytes = 8_192;
  const cluster = await FeedCluster.withFeed(6, { changesBytes });
  const fill = async (): Promise<void> => {
    for (const letter of 'abcdefghijkl') await cluster.write(letter.repeat(200), 10, 'all');
    await cluster.scheduler.advance(3_000);
  };
  await fill();
  const cursor = await cluster.mark();
  await cluster.write('last', 1, 'all');
  const [heirs, leaving] = [
    ['n1', 'n2', 'n3'],
    ['n4', 'n5', 'n6'],
  ];
  for (const node of leaving)
    await cluster.change('n1', { action: 'leave', node }, { checks: 'skip' });
  await cluster.change('n1', { action: 'commit' }, { checks: 'skip' });
  await cluster.until(() => cluster.members('n1').includes('n6 removed'), 120_000);
  for (const { machine } of cluster.running()) cluster.kill(machine.name);
  await cluster.run(Promise.all(heirs.map((name) => cluster.launch(name).up())));
  await cluster.scheduler.advance(3_000);
  expect((await cluster.read({ cursor })).keys).toContain('last0');
  await fill();
  const { usage } = await cluster.run(cluster.kv.status());
  const shop = usage?.namespaces.find(({ name }) => name === 'shop');
  expect(shop?.feedBytes).toBeLessThanOrEqual(3 * changesBytes);
});
