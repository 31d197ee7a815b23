import { describe, expect, it } from 'vitest';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { warmClient } from '../../support/sim/direct-client.js';

const PEERS = ['n1', 'n3', 'n4'];

/**
 * One replica is paused throughout, and another is cut off. A quorum is reachable for most of each
 * call's time, but some calls have their attempt and its hedge on exactly those two nodes.
 */
describe.each([true, false])('beside a paused coordinator (direct: %s),', (direct) => {
  it.each([
    { from: ['c1'], cutMs: 5_000, limitMs: 1_000 },
    { from: [...PEERS, 'c1'], cutMs: 100, limitMs: 1_000 },
    { from: PEERS, cutMs: 100, limitMs: 1_000 },
    // No attempt can succeed during this cut, and each holds its node for 2 s.
    { from: [...PEERS, 'c1'], cutMs: 1_000, limitMs: 2_750 },
  ])(
    'calls succeed within $limitMs ms if another is cut off from $from for $cutMs ms',
    async ({ from, cutMs, limitMs }) => {
      const cluster = await BootedCluster.of(4, 1, withLittleUpkeep);
      const { network, scheduler } = cluster;
      const key = cluster.keyWhere('n1', (names) => !names.includes('n4'));
      const { client, sent } = await warmClient(cluster, 'c1', { direct });
      const links = from.flatMap((name) => [[name, 'n2'] as const, ['n2', name] as const]);

      cluster.at('n1').process.pause();
      for (const [a, b] of links) network.cut(a, b);
      scheduler.after(cutMs, () => {
        for (const [a, b] of links) network.heal(a, b);
      });
      const startMs = scheduler.nowMs();
      const calls: Promise<number>[] = [];
      for (let i = 0; i < 6; i++) {
        const call = i % 2 === 0 ? client.get(key) : client.put(key, 'v');
        calls.push(call.then(() => scheduler.nowMs() - startMs));
        await scheduler.advance(0.5);
      }
      expect(Math.max(...(await cluster.run(Promise.all(calls))))).toBeLessThan(limitMs);
      expect(sent.some(({ request }) => request.direct !== undefined)).toBe(direct);
    },
  );
});
