import { describe, expect, it } from 'vitest';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { LinkedCentres } from '../../support/cluster/linked-centres.js';
import { written } from '../../support/coordinator/requests.js';
import { behindEarlier, HotLoad } from '../../support/sim/hot-load.js';

describe('10,000 writes a second to one key', () => {
  it('take at most 1.5 attempts each, and none fails or goes behind an earlier one', async () => {
    const cluster = await BootedCluster.of(3);
    cluster.diskDelayMs = () => 0.3;
    const load = await HotLoad.start(cluster, 64);
    await load.run({ perSecond: 10_000, forMs: 1_000, writeShare: 1 });
    expect(load.failures).toEqual([]);
    expect(load.writeAttempts / 10_000).toBeLessThanOrEqual(1.5);
    expect(behindEarlier(load.history)).toEqual([]);
  });
});

describe('64 clients that write one key in loops', () => {
  it('meet on one coordinator, so that uneven delays cause few restamps', async () => {
    const cluster = await BootedCluster.of(3);
    const load = await HotLoad.start(cluster, 64);
    cluster.diskDelayMs = () => 0.3;
    cluster.network.options = {
      loss: () => 0,
      latencyMs: (from, to) => (from.startsWith('c') ? 2 * Number(to.slice(1)) : 0.2),
    };
    await load.writeInLoops(10);
    load.writeAttempts = 0;
    await load.writeInLoops(50);
    expect(load.failures).toEqual([]);
    expect(load.writeAttempts / (64 * 50)).toBeLessThanOrEqual(1.2);
    expect(behindEarlier(load.history)).toEqual([]);
  });
});

describe('writes of a hot key to two data centres', () => {
  it('are merged although a forwarder returns the replies', async () => {
    const cluster = await LinkedCentres.open(6);
    const burst = Array.from({ length: 400 }, () => cluster.write('k', { level: 'all' }));
    const results = (await cluster.run(Promise.all(burst))).map(written);
    const last = results[399]!;
    expect(results[398]).toMatchObject({ overwrittenBy: last.version, acks: last.acks });
    expect(last.acks).toHaveLength(6);
  });
});
