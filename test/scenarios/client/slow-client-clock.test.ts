import { expect, it } from 'vitest';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster, text, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';

const DAY_MS = 24 * 3_600_000;
const TTL_MS = 60_000;
const KEY = utf8Encode('k');

it.each([2 * 60_000, 11 * DAY_MS, 10_000 * DAY_MS])(
  'a client whose clock is %d ms behind writes without delay, and its TTLs are accurate',
  async (behindMs) => {
    const cluster = await BootedCluster.of(3, 31, withLittleUpkeep);
    const { client, process } = cluster.client('slow');
    process.jumpClock(-behindMs);
    const startMs = cluster.scheduler.nowMs();
    await cluster.run(client.put(utf8Encode('other'), utf8Encode('v')));
    await cluster.run(client.put(KEY, utf8Encode('v'), { ttlMs: TTL_MS }));
    expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(100);

    const reader = cluster.client('reader').client;
    await cluster.scheduler.advance(TTL_MS - 1_000);
    expect(text(await cluster.run(reader.get(KEY)))).toBe('v');
    await cluster.scheduler.advance(1_000);
    expect((await cluster.run(reader.get(KEY))).found).toBe(false);
  },
);
