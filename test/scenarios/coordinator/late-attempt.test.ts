import { describe, expect, it } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster, text } from '../../support/cluster/booted-cluster.js';

const KEY = utf8Encode('k');

describe('an attempt that a coordinator starts long after the operation finished', () => {
  it('does not overwrite a later acknowledged write', async () => {
    const cluster = await BootedCluster.of(3, 2);
    const options = { endpoints: ['n1', 'n2'].map(clientAddressOf), routing: 'any' } as const;
    const { client } = cluster.client('c6', options);
    // The first write opens the cluster, which involves all voters.
    await cluster.run(client.put(KEY, utf8Encode('0')));

    const { process, metrics } = cluster.at('n1');
    process.pause();
    // The first attempt is stuck on n1. The second succeeds through n2.
    const startMs = cluster.scheduler.nowMs();
    expect((await cluster.run(client.put(KEY, utf8Encode('A')))).coordinator).toBe('n2');
    expect(cluster.scheduler.nowMs() - startMs).toBeGreaterThanOrEqual(LIMITS.requestMs);
    const second = await cluster.run(client.put(KEY, utf8Encode('B')));
    expect(second.coordinator).toBe('n2');

    process.resume();
    await cluster.scheduler.advance(5_000);
    // Check that n1 did run the late attempt and found the newer write.
    expect(metrics.value('kv_write_superseded_total')).toBe(1);
    const found = await cluster.run(client.get(KEY, { level: 'all' }));
    expect(text(found)).toBe('B');
    expect(found.version).toEqual(second.version);
  });
});

describe('a write that gets no response for six seconds', () => {
  it('succeeds with its version once the nodes resume, even with a TTL', async () => {
    const cluster = await BootedCluster.of(3, 2);
    const { client } = cluster.client('c6', { timeoutMs: 30_000 });
    await cluster.run(client.put(KEY, utf8Encode('0')));

    const nodes = cluster.running().map(({ process }) => process);
    for (const process of nodes) process.pause();
    const put = client.put(KEY, utf8Encode('A'), { ttlMs: 3_600_000 });
    await cluster.scheduler.advance(3 * LIMITS.requestMs - 100);
    for (const process of nodes) process.resume();
    const { version } = await cluster.run(put);
    expect(await cluster.run(client.get(KEY))).toMatchObject({ found: true, version });
  });
});
